/* get --wait: watches the range until it has a key. */
#include "base/clock.h"
#include "base/text.h"
#include "cli/cli.h"

enum { NS_PER_MS = 1000000 };

struct get_wait {
    struct cli *x;
    bool has_news;
    /* The revision of the first put, or 0 if the watch has reported no put. */
    int64_t revision;
};

static void get_wait_on_news(void *ctx, const struct cofre_watch_news *n)
{
    struct get_wait *w = ctx;
    if (n->canceled && n->compact_revision == 0) {
        cli_exit(CLI_EXIT_ERROR, "the watch was canceled: %s",
                 n->cancel_reason);
    }
    if (!w->has_news && (n->canceled || n->event_count)) {
        w->has_news = true;
        w->revision =
            n->event_count ? cofre_watch_event(n, 0).kv.mod_revision : 0;
        cofre_stop(w->x->client);
    }
}

/* Returns the first revision after `after` that puts a key into the range; 0:
 * the deadline has passed, or a compaction has canceled the watch.
 * `deadline_ns` 0: none. */
static int64_t get_wait_for_put(struct cli *x, const Pb__RangeRequest *range,
                                int64_t after, uint64_t deadline_ns)
{
    struct get_wait w = {.x = x};
    const struct cofre_watch_options options = {
        .range_end = {range->range_end.data, range->range_end.len},
        .start_revision = after + 1,
        .no_delete = true};
    struct cofre_watcher *watcher =
        cofre_watcher_new(x->client, get_wait_on_news, &w);
    cli_check_call(x, cofre_watch_add(
                          watcher,
                          (struct cofre_bytes){range->key.data, range->key.len},
                          &options));
    while (!w.has_news) {
        uint64_t now_ns = clock_now_ns();
        if (deadline_ns && now_ns >= deadline_ns) {
            break;
        }
        cli_check_call(
            x, deadline_ns
                   ? cofre_run_for(x->client,
                                   (deadline_ns - now_ns) / NS_PER_MS + 1)
                   : cofre_run(x->client));
    }
    cofre_watcher_free(watcher);
    return w.revision;
}

struct cofre_reply *cli_get_when_present(struct cli *x,
                                         const Pb__RangeRequest *request)
{
    int64_t timeout_ns = pflag_int(&x->flags, "timeout");
    uint64_t deadline_ns =
        timeout_ns > 0 ? clock_now_ns() + (uint64_t)timeout_ns : 0;
    /* Reading at the revision of the put also finds a key that is already
     * deleted again. */
    Pb__RangeRequest range = *request;
    for (;;) {
        struct cofre_reply *reply = NULL;
        int code = cli_try_call(x->client, &range.base, &reply);
        if (code != COFRE_OK && range.revision &&
            text_ends_with(cofre_error_text(x->client), "has been compacted")) {
            range.revision = 0;
            continue;
        }
        cli_check_call(x, code);
        const Pb__RangeResponse *m = CLI_MESSAGE(Pb__RangeResponse, reply);
        if (m->n_kvs || (range.count_only && m->count)) {
            return reply;
        }
        /* The deadline is checked after a read, so that an outage is not
         * reported as a missing key. */
        if (deadline_ns && clock_now_ns() >= deadline_ns) {
            cli_exit(CLI_EXIT_UNMET, "key not found after waiting %s",
                     pflag_text(&x->flags, "timeout"));
        }
        int64_t seen = range.revision ? range.revision
                                      : cofre_reply_header(reply).revision;
        cofre_reply_free(reply);
        range.revision = get_wait_for_put(x, &range, seen, deadline_ns);
        /* The read may go to a member that has not applied the put yet. */
        range.serializable = false;
    }
}
