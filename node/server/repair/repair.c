/* Notes and reports damage in the store. See repair.h. */
#include "repair.h"

#include "base/log.h"
#include "server/member/node.h"
#include "server/member/state.h"
#include "server/metrics/metrics.h"

const struct kvdb_damage *node_repair_damage(const struct node *n)
{
    static const struct kvdb_damage earlier = {
        .what = "it was found before the last restart"};
    return kvdb_damage()           ? kvdb_damage()
           : n->repair.is_put_back ? &earlier
                                   : NULL;
}

void node_repair_log_damage(struct node *n, const char *what_follows)
{
    const struct kvdb_damage *d = node_repair_damage(n);
    if (n->repair.logged_action != what_follows) {
        n->repair.logged_action = what_follows;
        log_error("the store is damaged", LOG_STR("path", n->paths.store),
                  LOG_INT("offset", d->has_offset ? (int64_t)d->offset : -1),
                  LOG_STR("damage", d->what),
                  LOG_STR("what-follows", what_follows));
    }
}

void node_repair_pass(struct node *n)
{
    if (n->store.db && !n->stopping && !n->restarts && !n->repair.lacks_store &&
        node_repair_damage(n)) {
        /* other keys can still be read */
        kvdb_poll(n->store.db);
    }
}

/* Applying the log may have led to the difference, so the store cannot be
 * rebuilt from it. */
void node_repair_diverged(struct node *n)
{
    n->state.store_differs = true;
    if (node_state_save(n) == 0) {
        n->repair.log_is_complete = false;
        kvdb_note_damage(
            NULL,
            "its contents differ from those of a majority of the members");
    }
}

void node_metrics_repair(struct node *n, struct buf *out)
{
    metric_gauge(out, "cofre_store_damaged",
                 "Whether the store or the write-ahead log is damaged and has "
                 "not been repaired yet.",
                 n->repair.lacks_store || kvdb_damage() != NULL ||
                     n->repair.is_put_back || n->repair.log_is_damaged);
    metric_gauge(out, "cofre_store_mended_timestamp_seconds",
                 "Time of the last repair, in seconds since the Unix epoch; 0 "
                 "if there has been none since startup.",
                 (double)n->repair.repaired_s);
}
