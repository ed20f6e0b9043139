/* Applications that watch a prefix and resume on another member. They must get
 * each event once, in order and in time, and no progress notification before
 * the events that it covers. */
#include <sys/param.h>

#include "apps.h"

enum { STREAM_MS_MAX = 60 * SECOND, STALL_MS_MAX = 10 * SECOND };

struct watching {
    const char *prefix, *end;
    int64_t revision; /* All events up to this revision have arrived. */
    const struct change *rest; /* of a revision that arrives in fragments */
    bool has_previous, omits_deletions;
    uint64_t reading_ms; /* since when it has read from this stream */
};

static const struct change *watchers_skip(const struct watching *w,
                                          const struct change *c)
{
    while (c && (strncmp(c->key, w->prefix, strlen(w->prefix)) != 0 ||
                 (w->omits_deletions && c->version == 0))) {
        c = c->next;
    }
    return c;
}

static const struct change *watchers_expect(const struct watching *w)
{
    return w->rest ? w->rest : watchers_skip(w, ledger_since(w->revision + 1));
}

static void watchers_check(struct watching *w, const Pb__WatchResponse *r)
{
    for (size_t i = 0; i < r->n_events; i++) {
        const Pb__Event *e = r->events[i];
        const struct change *c = watchers_expect(w);
        ledger_compare(c, e->kv, true);
        REQUIRE((e->type == PB__EVENT__EVENT_TYPE__DELETE) == !c->version);
        if (w->has_previous && (e->prev_kv || c->revision > ledger.compacted)) {
            ledger_compare(ledger_get(c->key, c->revision - 1), e->prev_kv,
                           true);
        }
        const struct change *next = watchers_skip(w, c->next);
        w->rest = next && next->revision == c->revision ? next : NULL;
        w->revision = c->revision - (w->rest != NULL);
    }
    REQUIRE(r->fragment || w->rest == NULL);
    if (r->n_events == 0 && !r->created) {
        const struct change *c = watchers_expect(w);
        REQUIRE(c == NULL || c->revision > r->header->revision);
        REQUIRE(r->header->revision >= w->revision);
        w->revision = r->header->revision;
    }
}

static void watchers_check_delay(const struct watching *w,
                                 const struct stream *s)
{
    const struct change *c = watchers_expect(w);
    uint64_t since_ms = MAX(w->reading_ms, liveness_serving_ms(s->process));
    if (c && !app->is_heavy && since_ms < world.now_ms &&
        MAX(since_ms, c->applied_ms) + CALL_MS < world.now_ms) {
        life_fail("%s does not get revision %" PRId64 " from %s", app->name,
                  c->revision, s->process->host->name);
    }
}

#define WATCH_REQUEST(s, KIND, kind, ...)                       \
    SEND(s, pb__watch_request, false,                           \
         .request_union_case =                                  \
             PB__WATCH_REQUEST__REQUEST_UNION_##KIND##_REQUEST, \
         .kind##_request = MESSAGE(pb__watch_##kind##_request, __VA_ARGS__))

static void watchers_create(struct watching *w, struct stream *s)
{
    Pb__WatchCreateRequest__FilterType filter =
        PB__WATCH_CREATE_REQUEST__FILTER_TYPE__NODELETE;
    bool notifies = life_chance(50), fragments = life_chance(50);
    s->needs_leader = life_chance(50);
    w->has_previous = life_chance(50);
    w->omits_deletions = life_chance(15);
    w->rest = NULL;
    w->reading_ms = world.now_ms;
    if (life_chance(15)) {
        w->revision = (int64_t)life_pick((uint64_t)w->revision);
    }
    WATCH_REQUEST(s, CREATE, create, .key = TEXT(w->prefix),
                  .range_end = TEXT(w->end), .start_revision = w->revision + 1,
                  .prev_kv = w->has_previous, .progress_notify = notifies,
                  .fragment = fragments, .n_filters = w->omits_deletions,
                  .filters = &filter);
}

static void watchers_step(void *state)
{
    struct watching *w = state;
    struct stream *s = client_open(RPC_PATH(Watch, Watch));
    if (s == NULL) {
        return;
    }
    uint64_t until_ms = world.now_ms + life_pick(STREAM_MS_MAX);
    const Pb__WatchResponse *r = NULL;
    watchers_create(w, s);
    while (world.now_ms < until_ms && !workload.is_leaving && !s->has_ended) {
        arena_reset(&app->arena);
        r = RECEIVE(s, pb__watch_response, world.now_ms + SECOND);
        if (r && r->canceled) {
            break;
        }
        if (r) {
            watchers_check(w, r);
        }
        watchers_check_delay(w, s);
        if (life_chance(15)) {
            WATCH_REQUEST(s, PROGRESS, progress);
        } else if (life_chance(app->is_heavy ? 20 : 2)) {
            stream_stall(s, life_pick(STALL_MS_MAX));
            w->reading_ms = world.now_ms;
        }
    }
    if (r && r->compact_revision) {
        REQUIRE(r->compact_revision > w->revision + 1);
        REQUIRE(r->compact_revision <= ledger.compacted || app->is_heavy);
        w->revision = r->compact_revision - 1;
    } else if (r && r->canceled) {
        client_judge(s, s->opened_ms, r->cancel_reason,
                     app->is_heavy ? "cofre: " : NULL);
    } else if (s->has_ended) {
        client_judge(s, s->opened_ms, s->text, NULL);
    } else {
        WATCH_REQUEST(s, CANCEL, cancel);
        app_sleep(life_pick(4));
    }
    stream_close(s);
}

struct app *watchers_start(const char *user, const char *prefix,
                           const char *end)
{
    const struct watching w = {prefix, end};
    return app_start("watcher", user, SECOND, watchers_step,
                     mem_dup(&w, sizeof w));
}

void watchers_begin(void)
{
    watchers_start("light", "kv/", "kv0");
    if (life_chance(50)) {
        watchers_start("light", "kv/1", "kv/2");
    }
}
