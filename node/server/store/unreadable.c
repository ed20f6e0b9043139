/*
 * Decides whether an entry whose effect depends on a damaged value is rejected,
 * or stops the node. It must have the same result every time it is applied. So
 * only a node without another source for its store rejects it, and a replay
 * must distinguish it from an entry that succeeded while the value was intact.
 * For that, `member/unreadable-REVISION` has the first index that was rejected
 * because of the value.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/file.h"
#include "base/text.h"
#include "server/member/state.h"
#include "store.h"

enum { INDEX_TEXT_SIZE = 24 };

bool node_log_is_complete(const struct node *n)
{
    struct wal_stats stats;
    wal_get_stats(n->wal, &stats);
    return n->repair.log_is_complete && !stats.has_deleted;
}

static bool unreadable_is_recorded(const char *path, uint64_t index)
{
    struct buf text = BUF_INIT(INDEX_TEXT_SIZE);
    uint64_t first;
    bool is_recorded =
        file_read(path, &text) == 0 && buf_append(&text, "", 1) == 0 &&
        text_parse_u64((const char *)text.data, 10, &first) == 0 &&
        first <= index;
    buf_release(&text);
    return is_recorded;
}

/* This blocks the loop, but only once for each damaged value. */
static bool unreadable_record(const char *path, uint64_t index)
{
    char text[INDEX_TEXT_SIZE];
    snprintf(text, sizeof text, "%" PRIu64, index);
    return file_put(path, slice_str(text)) == 0;
}

/* A store that is rebuilt from the log would have the entry's effect. */
static bool unreadable_forbid_rebuild(struct node *n)
{
    bool was_forbidden = n->state.store_differs;
    n->state.store_differs = true;
    return was_forbidden || node_state_save(n) == 0;
}

bool node_may_reject_entry(void *ctx)
{
    struct node *n = ctx;
    if (n->members.count != 1 || node_log_is_complete(n) ||
        !unreadable_forbid_rebuild(n)) {
        return false;
    }
    uint64_t index = mvcc_applied_index(n->store.mvcc) + 1;
    bool is_new = index > n->store.replay_end;
    int64_t revision = mvcc_unreadable_revision(n->store.mvcc);
    if (revision == 0) {
        return is_new; /* The damage is in the index. */
    }
    char *path =
        mem_printf("%s/unreadable-%" PRId64, n->paths.member, revision);
    bool may_reject = unreadable_is_recorded(path, index) ||
                      (is_new && unreadable_record(path, index));
    free(path);
    return may_reject;
}
