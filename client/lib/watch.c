/*
 * Watches that share one stream. The server confirms create requests in the
 * order in which they were sent, which assigns each watch its id. When the
 * stream fails, a new one creates every watch again from the revision after the
 * last one delivered, so that no event is missed or delivered twice.
 */
#include <stdlib.h>

#include "base/mem.h"
#include "client.h"

enum { RESUME_MS_MIN = 50, RESUME_MS_MAX = 1000, STATUS_MS = 1000 };

/* Whether the stream's server sends a requested progress notification only when
 * all earlier events were delivered. */
enum progress { PROGRESS_UNKNOWN, PROGRESS_EXACT, PROGRESS_EARLY };

struct watch {
    struct list link;
    struct arena arena; /* owns the request's bytes */
    Pb__WatchCreateRequest create;
    int64_t id;            /* assigned by the server; -1: not confirmed yet */
    int64_t next_revision; /* start of the next stream; 0: not known yet */
    /* Its streams begin a revision early, whose events are dropped: a server
     * sends no progress notifications until the store has reached the start. */
    bool overlaps;
    struct cofre_task *origin; /* reads the revision; see watch_read_origin() */
    void *ctx;
};

struct cofre_watcher {
    struct cofre *client;
    struct grpc_client_call *call; /* NULL: no stream is open */
    size_t endpoint;               /* index of the stream's endpoint */
    enum progress progress;
    struct cofre_task *status; /* reads the server's version; NULL: none */
    struct timer *resume;
    uint64_t resume_ms;
    bool was_accepted;
    bool never_resumes;
    size_t refusals; /* by learners, before the first response */
    struct client_login login;
    bool is_paused;
    bool was_logged_in; /* the next stream needs no further login */
    struct list watches;
    void (*on_news)(void *ctx, const struct cofre_watch_news *n);
    void (*on_end)(void *ctx, int code, const char *text); /* NULL: none */
    void *ctx;
};

/* ---- the beginning of a watch from now on ----
 * Such a watch begins at the server's current revision, which the confirmation
 * returns. If the stream ends before that, the next one must not begin later. A
 * call that may wait therefore reads the revision first. Otherwise it is read
 * while the request for the watch is under way. */

static struct cofre_task *watch_start_read(struct cofre *c,
                                           ProtobufCBinaryData key,
                                           bool serializable,
                                           cofre_on_done *on_done, void *ctx)
{
    Pb__RangeRequest request = PB__RANGE_REQUEST__INIT;
    uint64_t limit_ms = c->call_timeout_ms;
    const struct client_method method = {
        .path = RPC_PATH(KV, Range),
        .answer = &pb__range_response__descriptor,
        .timeout_ms = limit_ms && limit_ms < c->dial_timeout_ms
                          ? limit_ms
                          : c->dial_timeout_ms,
        .is_silent = true,
        .on_done = on_done,
        .ctx = ctx,
    };
    request.key = key; /* the user may be permitted to read no other */
    request.keys_only = true;
    request.serializable = serializable;
    return client_start(c, &method, &request.base);
}

/* The first revision after that of a response; 0: it has none. */
static int64_t watch_revision_after(const struct cofre_reply *r)
{
    int64_t revision = cofre_reply_header(r).revision;
    return revision > 0 ? revision + 1 : 0;
}

static void watch_on_origin(void *ctx, const struct cofre_result *r)
{
    struct watch *watch = ctx;
    watch->origin = NULL;
    if (r->code == COFRE_OK && watch->next_revision == 0) {
        watch->next_revision = watch_revision_after(r->reply);
    }
}

/* The read is serializable, so that a later put of the program is not part of
 * its revision. */
static void watch_read_origin(struct cofre_watcher *w, struct watch *watch)
{
    if (watch->next_revision == 0 && !watch->origin) {
        watch->origin = watch_start_read(w->client, watch->create.key, true,
                                         watch_on_origin, watch);
    }
}

/* Returns the revision after the current one; 0: no server has responded. */
static int64_t watch_wait_for_origin(struct cofre *c, ProtobufCBinaryData key)
{
    struct client_wait w = {.client = c};
    struct cofre_reply *reply = NULL;
    int64_t next = 0;
    if (client_wait(&w, watch_start_read(c, key, false, client_on_waited, &w),
                    &reply) == COFRE_OK) {
        next = watch_revision_after(reply);
    }
    cofre_reply_free(reply);
    client_error(c, COFRE_OK, "");
    return next;
}

/* ---- requests and responses ---- */

static void watch_send_create(struct cofre_watcher *w, struct watch *watch)
{
    Pb__WatchRequest request = PB__WATCH_REQUEST__INIT;
    request.request_union_case =
        PB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &watch->create;
    watch->id = -1;
    watch->create.start_revision =
        watch->next_revision - (watch->overlaps && watch->next_revision > 1);
    grpc_client_send(w->call, &request.base);
    watch_read_origin(w, watch);
}

static struct watch *lib_watch_find(struct cofre_watcher *w, int64_t id)
{
    list_each(it, safe, &w->watches)
    {
        struct watch *watch = container_of(it, struct watch, link);
        if (watch->id == id) {
            return watch;
        }
    }
    return NULL;
}

static void lib_watch_free(struct watch *watch)
{
    cofre_cancel(watch->origin);
    list_remove(&watch->link);
    arena_release(&watch->arena);
    free(watch);
}

static void watch_report(struct cofre_watcher *w, void *watch_ctx,
                         const Pb__WatchResponse *m)
{
    struct cofre_watch_news news = {
        .watch_id = m->watch_id,
        .watch_ctx = watch_ctx,
        .header = client_header(m->header),
        .progress = m->n_events == 0 && !m->canceled,
        .canceled = m->canceled,
        .compact_revision = m->compact_revision,
        .cancel_reason = m->cancel_reason,
        .event_count = m->n_events,
        .message = &m->base,
    };
    w->on_news(w->ctx, &news);
}

/* Removes from a response what concerns only the revision before the watch.
 * Returns true if nothing is left. */
static bool watch_drop_overlap(struct cofre_watcher *w, struct watch *watch,
                               Pb__WatchResponse *m)
{
    if (m->compact_revision == watch->create.start_revision + 1) {
        watch->overlaps = false;
        list_remove(
            &watch->link); /* confirmations arrive in the list's order */
        list_append(&w->watches, &watch->link);
        watch_send_create(w, watch);
        return true;
    }
    bool had_events = m->n_events > 0;
    while (m->n_events &&
           m->events[0]->kv->mod_revision == watch->create.start_revision) {
        m->events++;
        m->n_events--;
    }
    return had_events && m->n_events == 0;
}

static void watch_deliver(struct cofre_watcher *w, Pb__WatchResponse *m)
{
    struct watch *watch = lib_watch_find(w, m->created ? -1 : m->watch_id);
    void *watch_ctx = watch ? watch->ctx : NULL;
    if (proto_is_watch_denied(slice_str(m->cancel_reason))) {
        m->compact_revision = 0;
    }
    if (watch && watch->overlaps && watch_drop_overlap(w, watch, m)) {
        return;
    }
    if (m->created && watch) {
        watch->id = m->watch_id;
        if (watch->next_revision == 0 && m->header) {
            watch->next_revision = m->header->revision + 1;
        }
    }
    if (m->n_events > 0 && watch) {
        const Pb__Event *last = m->events[m->n_events - 1];
        watch->next_revision = last->kv->mod_revision + 1;
    } else if (!m->created && !m->canceled && watch && m->watch_id >= 0 &&
               m->header && m->header->revision >= watch->next_revision) {
        /* A progress notification: all events up to its revision were
         * delivered. The next stream begins after it, so that older revisions
         * may be compacted in the meantime. */
        watch->next_revision = m->header->revision + 1;
    }
    if (m->canceled && watch) {
        lib_watch_free(watch);
    }
    if (m->canceled || !m->created) {
        watch_report(w, watch_ctx, m);
    }
}

/* An event without a key-value pair is malformed. */
static bool watch_has_all_kvs(const Pb__WatchResponse *m)
{
    for (size_t i = 0; i < m->n_events; i++) {
        if (!m->events[i]->kv) {
            return false;
        }
    }
    return true;
}

static void watch_end(struct cofre_watcher *w, int code, const char *text)
{
    struct cofre *c = w->client;
    if (w->on_end) {
        w->on_end(w->ctx, code, text);
        return;
    }
    client_error(c, code, text);
    c->run_code = code;
    loop_stop(c->loop);
}

/* True if the server canceled a single watch because the token is outdated. The
 * stream and all its watches are then opened again with a new token. */
static bool watch_is_token_outdated(struct cofre_watcher *w,
                                    const Pb__WatchResponse *m)
{
    return m->canceled && client_login_renew(&w->login, m->cancel_reason);
}

static void watch_message(void *ctx, struct slice message)
{
    struct cofre_watcher *w = ctx;
    struct cofre *c = w->client; /* the callback may free the watcher */
    struct arena arena;
    client_enter(c);
    client_note_answer(c);
    arena_init(&arena);
    ProtobufCAllocator allocator = grpc_arena_allocator(&arena);
    Pb__WatchResponse *m =
        pb__watch_response__unpack(&allocator, message.size, message.data);
    if (!m || !watch_has_all_kvs(m)) {
        watch_end(w, COFRE_INTERNAL, "cannot decode a response");
    } else if (!w->login.task && !watch_is_token_outdated(w, m)) {
        w->login.login_count = 0;
        w->resume_ms = RESUME_MS_MIN;
        w->was_accepted = true;
        watch_deliver(w, m);
    }
    arena_release(&arena);
    client_leave(c);
}

/* Opens the stream again after a pause, unless the error is permanent. */
static void watch_resume(struct cofre_watcher *w, int code, const char *text)
{
    struct cofre *c = w->client;
    if ((w->never_resumes && w->was_accepted) ||
        !client_may_resume(c, code, text,
                           w->was_accepted ? NULL : &w->refusals)) {
        watch_end(w, code, text);
        return;
    }
    c->current = (c->current + 1) % c->endpoint_count;
    timer_start(w->resume, w->resume_ms, 0);
    w->resume_ms =
        w->resume_ms * 2 > RESUME_MS_MAX ? RESUME_MS_MAX : w->resume_ms * 2;
}

static void watch_status(void *ctx, enum grpc_code code, const char *text)
{
    struct cofre_watcher *w = ctx;
    struct cofre *c = w->client;
    client_enter(c);
    client_note_end(c, w->endpoint, grpc_client_ended_as(w->call), (int)code,
                    text);
    w->call = NULL;
    if (client_is_hopeless(c)) {
        watch_end(w, COFRE_UNAVAILABLE, c->cause);
    } else if (!w->login.task && !client_login_renew(&w->login, text)) {
        watch_resume(w, (int)code, text);
    }
    client_leave(c);
}

static void watch_login_done(void *ctx, int code, const char *text)
{
    struct cofre_watcher *w = ctx;
    if (code == COFRE_OK) {
        w->was_logged_in = true;
        timer_start(w->resume, 0, 0);
    } else {
        watch_resume(w, code, text);
    }
}

static void watch_open_stream(void *ctx)
{
    static const struct grpc_client_handler handler = {
        .on_message = watch_message,
        .on_status = watch_status,
    };
    struct cofre_watcher *w = ctx;
    struct cofre *c = w->client;
    const char *metadata[CLIENT_METADATA_COUNT];
    c->is_due = true;
    if (w->is_paused) {
        return;
    }
    if (w->call) { /* its token was rejected */
        grpc_client_cancel(w->call);
        w->call = NULL;
    }
    if (c->user && !c->token && !w->was_logged_in) {
        /* Only once: a cluster without authentication returns no token. */
        w->was_logged_in = true;
        client_login_start(&w->login);
        return;
    }
    w->was_logged_in = false;
    w->endpoint = c->current;
    w->progress = PROGRESS_UNKNOWN;
    cofre_cancel(w->status);
    w->status = NULL;
    w->login.token_serial = c->token_serial;
    client_metadata(c, true, metadata);
    w->call =
        grpc_client_start(client_channel(c, w->endpoint),
                          RPC_PATH(Watch, Watch), metadata, 0, &handler, w);
    list_each(it, safe, &w->watches)
    {
        watch_send_create(w, container_of(it, struct watch, link));
    }
}

struct cofre_watcher *
cofre_watcher_new(struct cofre *c,
                  void (*on_news)(void *ctx, const struct cofre_watch_news *n),
                  void *ctx)
{
    struct cofre_watcher *w = mem_zalloc(sizeof *w);
    w->client = c;
    w->on_news = on_news;
    w->ctx = ctx;
    w->resume_ms = RESUME_MS_MIN;
    w->resume = timer_new(c->loop, watch_open_stream, w);
    w->login = (struct client_login){
        .client = c, .on_done = watch_login_done, .ctx = w};
    list_init(&w->watches);
    return w;
}

void cofre_watcher_on_end(struct cofre_watcher *w,
                          void (*on_end)(void *ctx, int code, const char *text))
{
    w->on_end = on_end;
}

void cofre_watcher_never_resume(struct cofre_watcher *w)
{
    w->never_resumes = true;
}

/* Pausing closes the stream, so that the server buffers nothing; resuming opens
 * a new one after the last event. The stream stays open while the start
 * revision of a watch is unknown, which is so until the server has confirmed
 * it. */
void cofre_watcher_pause(struct cofre_watcher *w, bool paused)
{
    if (client_is_forked(w->client) || paused == w->is_paused) {
        return;
    }
    client_wake(w->client);
    if (!paused) {
        w->is_paused = false;
        if (!w->call && !w->login.task) {
            timer_start(w->resume, 0, 0);
        }
        return;
    }
    list_each(it, safe, &w->watches)
    {
        if (container_of(it, struct watch, link)->next_revision == 0) {
            return;
        }
    }
    w->is_paused = true;
    timer_stop(w->resume);
    if (w->call) {
        grpc_client_cancel(w->call);
        w->call = NULL;
    }
}

void cofre_watcher_free(struct cofre_watcher *w)
{
    if (!w || client_is_forked(w->client)) {
        return;
    }
    client_wake(w->client);
    if (w->call) {
        grpc_client_cancel(w->call);
    }
    cofre_cancel(w->status);
    client_login_cancel(&w->login);
    timer_free(w->resume);
    list_each(it, safe, &w->watches)
    {
        lib_watch_free(container_of(it, struct watch, link));
    }
    free(w);
}

/* An empty key stands for the smallest possible one, a single zero byte. */
static ProtobufCBinaryData watch_first_key(struct cofre_bytes key)
{
    static uint8_t zero;
    return key.size ? client_binary(key) : (ProtobufCBinaryData){1, &zero};
}

static ProtobufCBinaryData watch_keep(struct arena *a, struct cofre_bytes b)
{
    return (ProtobufCBinaryData){
        .len = b.size,
        .data = b.size ? arena_dup(a, b.data, b.size) : NULL,
    };
}

static void watch_set_filters(struct watch *watch,
                              const struct cofre_watch_options *o)
{
    Pb__WatchCreateRequest__FilterType *filters =
        arena_alloc(&watch->arena, 2 * sizeof *filters);
    watch->create.filters = filters;
    if (o->no_put) {
        filters[watch->create.n_filters++] =
            PB__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT;
    }
    if (o->no_delete) {
        filters[watch->create.n_filters++] =
            PB__WATCH_CREATE_REQUEST__FILTER_TYPE__NODELETE;
    }
}

static void watch_append(struct cofre_watcher *w, struct cofre_bytes key,
                         const struct cofre_watch_options *o, bool overlaps)
{
    client_wake(w->client);
    struct watch *watch = mem_zalloc(sizeof *watch);
    arena_init(&watch->arena);
    pb__watch_create_request__init(&watch->create);
    ProtobufCBinaryData from = watch_first_key(key);
    watch->create.key =
        watch_keep(&watch->arena, (struct cofre_bytes){from.data, from.len});
    watch->create.range_end = watch_keep(&watch->arena, o->range_end);
    if (o->prefix) {
        watch->create.range_end = client_prefix_end(&watch->arena, key);
    }
    watch->create.prev_kv = o->previous;
    watch->create.progress_notify = o->progress_notify;
    watch_set_filters(watch, o);
    watch->id = -1;
    watch->next_revision = o->start_revision;
    watch->ctx = o->ctx;
    watch->overlaps = overlaps;
    bool first = list_empty(&w->watches) && !w->call && !w->login.task;
    list_append(&w->watches, &watch->link);
    if (w->call) {
        watch_send_create(w, watch);
    } else if (first) {
        watch_open_stream(w);
    }
}

void client_watch_add(struct cofre_watcher *w, struct cofre_bytes key,
                      const struct cofre_watch_options *o)
{
    watch_append(w, key, o, false);
}

int cofre_watch_add(struct cofre_watcher *w, struct cofre_bytes key,
                    const struct cofre_watch_options *options)
{
    static const struct cofre_watch_options none;
    struct cofre *c = w->client;
    if (client_is_forked(c)) {
        client_refuses_to_wait(c);
        return c->error_code;
    }
    struct cofre_watch_options o = options ? *options : none;
    bool overlaps = o.progress_notify && o.start_revision == 0;
    /* A program with its own event loop must not block here:
     * watch_open_stream() logs in instead. */
    if (c->fd < 0 && c->callback_depth == 0 && c->run_depth == 0) {
        if (cofre_login(c) != COFRE_OK) {
            return c->error_code;
        }
        if (o.start_revision == 0) {
            o.start_revision = watch_wait_for_origin(c, watch_first_key(key));
        }
    }
    watch_append(w, key, &o, overlaps);
    return COFRE_OK;
}

int cofre_watch_progress(struct cofre_watcher *w)
{
    Pb__WatchRequest request = PB__WATCH_REQUEST__INIT;
    Pb__WatchProgressRequest progress = PB__WATCH_PROGRESS_REQUEST__INIT;
    if (!w->call) {
        return client_error(w->client, COFRE_UNAVAILABLE, "not connected");
    }
    request.request_union_case =
        PB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST;
    request.progress_request = &progress;
    client_wake(w->client);
    grpc_client_send(w->call, &request.base);
    return COFRE_OK;
}

static void watch_on_status(void *ctx, const struct cofre_result *r)
{
    struct cofre_watcher *w = ctx;
    w->status = NULL;
    if (r->code != COFRE_OK && r->code != COFRE_UNIMPLEMENTED) {
        return; /* the next request for progress tries again */
    }
    struct cofre_status status = {.version = ""};
    if (r->reply) {
        cofre_reply_status(r->reply, &status);
    }
    w->progress = cofre_progress_is_exact(status.version) ? PROGRESS_EXACT
                                                          : PROGRESS_EARLY;
    if (w->progress == PROGRESS_EXACT) {
        cofre_watch_progress(w);
    }
}

int client_watch_progress(struct cofre_watcher *w)
{
    if (!w->call || w->progress == PROGRESS_EXACT) {
        return cofre_watch_progress(w);
    }
    if (w->progress == PROGRESS_EARLY) {
        return COFRE_UNIMPLEMENTED;
    }
    if (!w->status) {
        Pb__StatusRequest request = PB__STATUS_REQUEST__INIT;
        const struct client_method method = {
            .path = RPC_PATH(Maintenance, Status),
            .answer = &pb__status_response__descriptor,
            .timeout_ms = STATUS_MS,
            .endpoint = w->endpoint + 1,
            .is_silent = true,
            .on_done = watch_on_status,
            .ctx = w,
        };
        w->status = client_start(w->client, &method, &request.base);
    }
    return COFRE_OK;
}
