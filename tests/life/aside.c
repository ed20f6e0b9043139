/*
 * The invariants of data that a host gives up without a command:
 *   - A host leaves its own cluster for another one only if it has no writes.
 *   - An acknowledged write that a host has known as committed either survives,
 *     or is kept in a directory member.removed-TIME of that host, which
 *     reports its revision.
 */
#include <glob.h>
#include <stdio.h>

#include "base/file.h"
#include "life.h"
#include "server/aside/aside.h"
#include "server/history/history.h"

enum { REPORT_MS = 3 * NODE_UPKEEP_INTERVAL_MS, FILE_BYTES_MAX = 64 << 20 };

REPLACES(node_aside_directory);
int __wrap_node_aside_directory(struct node *n, const char *why)
{
    for (uint32_t i = 0; i < world.write_count; i++) {
        const struct write *w = &world.writes[i];
        if (n->state.phase == LIFECYCLE_YIELDING && w->history &&
            w->history->id == node_history_id(n) && w->member_id == n->id &&
            w->is_durable && w->process->host == world.running->host &&
            w->acknowledged_ms > world.running->host->replaced_ms) {
            life_fail("%s gives up write %" PRIu32 " without a command",
                      n->config->name, i + 1);
        }
    }
    return __real_node_aside_directory(n, why);
}

/* The directory that is kept has the earlier writes: see aside_check(). */
REPLACES(node_aside_move);
int __wrap_node_aside_move(struct node *n, bool keeps)
{
    if (keeps) {
        world.running->host->replaced_ms = world.now_ms;
    }
    return __real_node_aside_move(n, keeps);
}

/* ---- the writes that a volume holds ---- */

static void aside_hold(struct process *p)
{
    const struct content *c = branches_content(p);
    for (uint32_t i = 0; i < WRITES_MAX / 64; i++) {
        p->host->held.bits[i] |= c->keys.bits[i];
    }
}

void aside_note_durable(struct process *p)
{
    const struct node *n = p->node;
    uint64_t applied = mvcc_applied_index(n->store.mvcc);
    if (applied <= mvcc_durable_index(n->store.mvcc) ||
        applied <= replica_status(n->replica)->durable_commit) {
        aside_hold(p);
    }
}

/* The record stands in for a commit index that is not durable yet. */
REPLACES(node_aside_record);
int __wrap_node_aside_record(struct node *n, bool with_log)
{
    struct process *p = world.running;
    int err = __real_node_aside_record(n, with_log);
    if (err == 0 && host_node(p->host) && !p->is_writing) {
        aside_hold(p);
    }
    return err;
}

void aside_forget(struct host *h)
{
    h->held = (struct write_set){0};
    h->replaced_ms = world.now_ms;
    h->is_member = false;
}

/* ---- at the end of a run ---- */

/* Whether the store or the log in `dir` has the value of the write. */
static bool aside_has_write(const char *dir, uint32_t number)
{
    char value[VALUE_SIZE];
    size_t size = clients_value(number + 1, value);
    glob_t files = {0};
    bool has = false;
    glob(mem_printf("%s/{store.mdb,wal/*.wal}", dir), GLOB_BRACE, NULL, &files);
    for (size_t i = 0; i < files.gl_pathc && !has; i++) {
        struct buf bytes = BUF_INIT(FILE_BYTES_MAX);
        has = file_read(files.gl_pathv[i], &bytes) == 0 && bytes.size &&
              memmem(bytes.data, bytes.size, value, size);
        buf_release(&bytes);
    }
    globfree(&files);
    return has;
}

static bool aside_names_revision(const char *dir, int64_t revision)
{
    struct buf text = BUF_INIT(FILE_BYTES_MAX);
    int64_t first, last;
    file_read(mem_printf("%s/missing-writes", dir), &text);
    const char *range = strstr(buf_text(&text), "revisions ");
    bool names = range &&
                 sscanf(range, "revisions %" SCNd64 " to %" SCNd64, &first,
                        &last) == 2 &&
                 first <= revision &&
                 (revision <= last || strstr(range, "later writes"));
    names |=
        sscanf(buf_text(&text), "writes after revision %" SCNd64, &last) == 1 &&
        last < revision;
    buf_release(&text);
    return names;
}

static void aside_check_write(const struct host *h, uint32_t number)
{
    const struct write *w = &world.writes[number];
    const char *path;
    glob_t dirs = {0};
    bool is_kept = false, is_reported = false;
    glob(mem_printf("%s/member.removed-*", h->dir), 0, NULL, &dirs);
    for (size_t i = 0; i < dirs.gl_pathc && !is_reported; i++) {
        if (aside_has_write(dirs.gl_pathv[i], number)) {
            is_kept = true;
            is_reported = aside_names_revision(dirs.gl_pathv[i], w->revision);
        }
    }
    globfree(&dirs);
    /* A snapshot does not tell of which branch it is (consensus/README.md). */
    if (is_kept && w->history->may_branch && world.has_restored) {
        return;
    }
    if (is_kept && write_set_has(&world.unsalvaged, number)) {
        return; /* The repair has reported it. */
    }
    if (!is_reported ||
        (host_node(h) && node_aside_missing(host_node(h), &path) == NULL)) {
        life_fail("%s %s write %" PRIu32 " of revision %" PRId64
                  ", which the cluster lacks",
                  h->name, is_kept ? "does not report" : "has not kept",
                  number + 1, w->revision);
    }
}

/* Files are searched only for the first and the last write of each sequence
 * that one epoch has written. */
static bool aside_is_edge(const uint32_t *lost, uint32_t count, uint32_t i)
{
    uint64_t epoch = world.writes[lost[i]].epoch;
    return i == 0 || i + 1 == count ||
           world.writes[lost[i - 1]].epoch != epoch ||
           world.writes[lost[i + 1]].epoch != epoch;
}

void aside_check(void)
{
    static uint32_t lost[HOSTS_MAX][WRITES_MAX];
    uint32_t counts[HOSTS_MAX] = {0}, total = 0;
    for (uint32_t k = 0; k < world.host_count; k++) {
        struct host *h = &world.hosts[k];
        const struct content *c = branches_content(h->process);
        for (uint32_t i = 0; i < world.write_count; i++) {
            if (world.writes[i].history && write_set_has(&h->held, i) &&
                !write_set_has(&c->keys, i)) {
                lost[k][counts[k]++] = i;
                total++;
            }
        }
    }
    life_run_until(world.now_ms + (total ? REPORT_MS : 0));
    for (uint32_t k = 0; k < world.host_count; k++) {
        for (uint32_t i = 0; i < counts[k]; i++) {
            if (aside_is_edge(lost[k], counts[k], i)) {
                aside_check_write(&world.hosts[k], lost[k][i]);
            }
        }
    }
}
