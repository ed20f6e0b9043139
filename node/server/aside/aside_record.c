#include "aside_record.h"

#include <inttypes.h>

#include "base/endian.h"
#include "proto/proto.h"
#include "server/history/history.h"
#include "server/member/node.h"

enum { HEAD_BYTES = 24, TEXT_BYTES_MAX = 256 };

enum aside_effect { EFFECT_NONE, EFFECT_KEYS, EFFECT_OTHER };

static enum aside_effect aside_effect_of(const struct raft_entry *e)
{
    struct slice rest = bytes_slice(e->data);
    struct proto_field f;
    while (e->type == RAFT_ENTRY_NORMAL && proto_next(&rest, &f) > 0) {
        switch (f.number) {
        case ENTRY_PUT:
        case ENTRY_DELETE_RANGE:
        case ENTRY_TXN:
            return EFFECT_KEYS;
        case ENTRY_LEASE_GRANT:
        case ENTRY_LEASE_REVOKE:
        case ENTRY_AUTH_ENABLE:
        case ENTRY_AUTH_DISABLE:
        case ENTRY_AUTH_USER_ADD:
        case ENTRY_AUTH_USER_DELETE:
        case ENTRY_AUTH_USER_CHANGE_PASSWORD:
        case ENTRY_AUTH_USER_GRANT_ROLE:
        case ENTRY_AUTH_USER_REVOKE_ROLE:
        case ENTRY_AUTH_ROLE_ADD:
        case ENTRY_AUTH_ROLE_DELETE:
        case ENTRY_AUTH_ROLE_GRANT_PERMISSION:
        case ENTRY_AUTH_ROLE_REVOKE_PERMISSION:
        case ENTRY_LIMITS_SET:
            return EFFECT_OTHER;
        }
    }
    return EFFECT_NONE;
}

/* Finds the last writes of the log up to `last`, and extends the lineage to
 * them. */
static void aside_record_read_log(struct aside_record *r, struct replica *from,
                                  uint64_t last)
{
    const struct raft *raft = replica_raft(from);
    struct lineage *l = &r->lineage;
    uint64_t applied = l->index, first = replica_status(from)->first_index;
    const struct raft_entry *e;
    r->other_index = first <= applied ? first - 1 : applied;
    for (uint64_t i = first; i <= last && (e = raft_entry_at(raft, i)); i++) {
        enum aside_effect effect = aside_effect_of(e);
        r->other_index = effect == EFFECT_OTHER ? i : r->other_index;
        if (effect != EFFECT_NONE && i > applied) {
            r->key_index = effect == EFFECT_KEYS ? i : r->key_index;
            l->index = i;
        }
    }
    for (uint32_t i = 0; i < raft_lineage(raft)->count; i++) {
        struct epoch later = raft_lineage(raft)->epochs[i];
        later.revision = l->revision;
        if (later.index > applied && later.index <= l->index) {
            lineage_begin(l, &later);
        }
    }
}

/* Ends the lineage of a lost store where the log begins. The revision there is
 * not known any more, so the one before that epoch stands in for it. */
static void aside_record_without_store(struct node *n, struct aside_record *r)
{
    uint64_t base = replica_status(n->replica)->first_index - 1;
    struct lineage *l = &r->lineage;
    *l = n->repair.lineage;
    l->history = n->state.history;
    lineage_end_at(l, base, raft_term_at(replica_raft(n->replica), base), 1);
    l->revision = l->count ? l->epochs[l->count - 1].revision : 1;
    r->key_index = base;
}

void aside_record_make(struct node *n, bool with_log, struct aside_record *ret)
{
    *ret = (struct aside_record){.lineage = *node_lineage(n)};
    struct lineage *l = &ret->lineage;
    if (n->repair.lacks_store && n->replica && n->repair.lineage.count) {
        aside_record_without_store(n, ret);
    }
    uint64_t applied = l->index;
    bool is_as_restored = node_is_as_restored(n);
    /* A revision bump is not a write. */
    if (is_as_restored && l->history.parting_revision) {
        l->revision = l->history.parting_revision;
    }
    /* An entry that cannot be read may have had any effect. */
    ret->other_index = applied;
    if (n->replica && l->count) {
        uint64_t committed = n->repair.lacks_store
                                 ? replica_status(n->replica)->commit
                                 : applied;
        aside_record_read_log(ret, n->replica,
                              with_log ? UINT64_MAX : committed);
    }
    if (is_as_restored && ret->other_index <= applied) {
        ret->other_index = 0;
    }
}

void aside_record_encode(const struct aside_record *r, struct buf *out)
{
    uint8_t head[HEAD_BYTES];
    struct bytes *lineage = lineage_encode(&r->lineage);
    put_be64(head, (uint64_t)r->time_s);
    put_be64(head + 8, r->key_index);
    put_be64(head + 16, r->other_index);
    buf_append(out, head, sizeof head);
    buf_append_slice(out, bytes_slice(lineage));
    bytes_unref(lineage);
}

void aside_record_decode(struct slice bytes, struct aside_record *ret)
{
    *ret = (struct aside_record){0};
    if (bytes.size > HEAD_BYTES) {
        ret->time_s = (int64_t)get_be64(bytes.data);
        ret->key_index = get_be64(bytes.data + 8);
        ret->other_index = get_be64(bytes.data + 16);
        lineage_decode(slice_from(bytes, HEAD_BYTES), &ret->lineage);
    }
}

char *aside_record_describe(const struct aside_record *r,
                            const struct lineage_comparison *c)
{
    int64_t first = (c->revision ? c->revision : 1) + 1;
    int64_t last = r->lineage.revision;
    bool has_log_writes = r->key_index > c->index;
    if (c->relation != LINEAGE_DIVERGED && c->relation != LINEAGE_UNRELATED) {
        return NULL;
    }
    struct buf text = BUF_INIT(TEXT_BYTES_MAX);
    if (first <= last) {
        /* Without a common epoch, the point of divergence is not known. */
        buf_printf(&text, "%srevisions %" PRId64 " to %" PRId64 "%s",
                   c->index && c->revision ? "" : "some or all of the ", first,
                   last, has_log_writes ? " and later writes in its log" : "");
    } else if (has_log_writes) {
        buf_printf(&text,
                   "writes after revision %" PRId64
                   " that may have been acknowledged",
                   last);
    }
    if (r->other_index > c->index) {
        buf_printf(&text,
                   "%spossibly changes to users, roles, limits or leases",
                   text.size ? ", and " : "");
    }
    char *result = text.size ? mem_strdup(buf_text(&text)) : NULL;
    buf_release(&text);
    return result;
}
