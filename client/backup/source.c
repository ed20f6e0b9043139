#include "source.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/version.h"
#include "changes.h"
#include "lease_ttls.h"
#include "proto/backups.pb-c.h"
#include "proto/limits.pb-c.h"
#include "proto/proto.h"
#include "proto/rpc.pb-c.h"
#include "revision_times.h"

enum {
    PROGRESS_INTERVAL_MS = 100, /* between two requests for a notification */
    /* Time in which a server must deliver the events of a past revision. Those
     * of an old etcd, and of the oldest revision, count as absent after the
     * shorter one. */
    FIRST_CHANGE_MS = 60000,
    FIRST_CHANGE_SHORT_MS = 3000,
    REASON_MAX = 4096,
    /* A member that has not responded after this time may be frozen or cut off
     * from the others, so the request goes to the next one. */
    SILENCE_MS = 1000,
    /* The wait for events from a member that requests have left. */
    LEFT_BEHIND_MS = 300,
    /* A member may read its whole store before it responds. It gets this many
     * timeouts for that, and a millisecond for each KiB. */
    SCAN_TIMEOUTS = 10,
    SCAN_BYTES_PER_MS = 1024,
};

struct source_stream {
    struct cofre *c;
    struct cofre_watcher *watcher; /* NULL: there is none */
    size_t endpoint;               /* the index of the watcher's */
    bool (*on_event)(void *ctx, const Pb__Event *event);
    void *ctx;
    /* All events up to this revision are delivered. An old etcd sends progress
     * notifications too early, so there only events count. */
    int64_t delivered_revision;
    bool is_progress_exact;
    bool is_waiting;     /* cofre_run_for() runs for this stream */
    bool is_interrupted; /* `on_event` has ended the wait */
    int err;             /* why the watch has ended; 0: it has not */
    struct buf reason;
    /* Responses that arrived outside a wait: each a size_t and a message. */
    struct buf deferred;
};

struct source {
    struct cofre *c;
    uint64_t timeout_ms;
    uint64_t scan_ms; /* set by source_expect_scan() */
    struct source_stream watch;
    uint64_t users_version;
    uint64_t users_index; /* the version is valid while this is Raft's index */
};

/* The first two attempts do not count, so that a slow cluster keeps the whole
 * timeout. */
static void source_expect_quick_responses(struct source *s)
{
    uint64_t silence_ms = cofre_endpoint_count(s->c) > 1 ? SILENCE_MS : 0;
    cofre_set_silence_limit(s->c, silence_ms);
    cofre_set_call_timeout(s->c, s->timeout_ms + 3 * silence_ms);
}

struct source *source_new(struct cofre *c, uint64_t timeout_ms)
{
    struct source *s = mem_zalloc(sizeof *s);
    s->c = c;
    s->timeout_ms = timeout_ms;
    cofre_set_failed(c, NULL, NULL);
    source_expect_quick_responses(s);
    return s;
}

static int source_result(struct cofre *c, int code, struct buf *why)
{
    if (code != COFRE_OK) {
        buf_append_str(why, cofre_error_text(c));
    }
    return code == COFRE_OK ? 0 : ERR_UNAVAILABLE;
}

/* Sets the limits for a request for which the member reads its whole store. */
static int source_expect_scan(struct source *s, uint64_t *ret_store_bytes,
                              struct buf *why)
{
    struct cofre_status status = {0};
    int err = source_result(s->c, cofre_status(s->c, &status), why);
    *ret_store_bytes = (uint64_t)status.db_size;
    s->scan_ms =
        SCAN_TIMEOUTS * s->timeout_ms + *ret_store_bytes / SCAN_BYTES_PER_MS;
    cofre_set_silence_limit(s->c, 0);
    cofre_set_call_timeout(s->c, s->scan_ms);
    return err;
}

/* ---- single requests ---- */

int source_query(struct source *s, struct source_state *ret, struct buf *why)
{
    struct revision_times t;
    struct cofre_reply *reply = NULL;
    int code = revision_times_query(s->c, INT64_MAX, &t);
    if (code == COFRE_OK) {
        times_release(&t.times);
        code = cofre_get(s->c, COFRE_STR("backup"), NULL, &reply);
    }
    if (code == COFRE_OK) {
        *ret = (struct source_state){
            t.now_s, cofre_reply_header(reply).revision, t.lineage};
    }
    if (code == COFRE_OK && t.lineage.history.id &&
        t.lineage.revision < ret->revision &&
        (code = revision_times_query(s->c, INT64_MAX, &t)) == COFRE_OK) {
        times_release(&t.times);
        ret->lineage = t.lineage;
    }
    cofre_reply_free(reply);
    return source_result(s->c, code, why);
}

/* The number of changes of limits; etcd has none. */
static int source_count_limits(struct source *s, uint64_t *ret_revision)
{
    Pblim__ListRequest request = PBLIM__LIST_REQUEST__INIT;
    struct cofre_reply *reply = NULL;
    request.fullest = 1;
    int code = cofre_call(s->c, RPC_PATH(Limits, List), &request.base,
                          &pblim__list_response__descriptor, &reply);
    if (code == COFRE_OK) {
        const Pblim__ListResponse *m = (const void *)cofre_reply_message(reply);
        *ret_revision = m->revision;
    }
    cofre_reply_free(reply);
    return code == COFRE_UNIMPLEMENTED ? COFRE_OK : code;
}

/* AuthStatus is an entry of the log. It is repeated only after other entries,
 * so that an idle cluster does not write to its disks. Without a watch that
 * outlasts both, an equal index may be another cluster's. */
int source_users(struct source *s, uint64_t *ret_version, struct buf *why)
{
    Pb__AuthStatusRequest request = PB__AUTH_STATUS_REQUEST__INIT;
    struct cofre_reply *reply = NULL;
    struct cofre_status status;
    int code = cofre_status(s->c, &status);
    if (code == COFRE_OK && (!s->watch.watcher || !s->users_index ||
                             status.raft_index != s->users_index)) {
        code = cofre_call(s->c, RPC_PATH(Auth, AuthStatus), &request.base,
                          &pb__auth_status_response__descriptor, &reply);
        if (code == COFRE_OK) {
            const Pb__AuthStatusResponse *m =
                (const void *)cofre_reply_message(reply);
            uint64_t limits_revision = 0;
            code = source_count_limits(s, &limits_revision);
            s->users_version = source_users_version(m->authrevision, m->enabled,
                                                    limits_revision);
            s->users_index = code == COFRE_OK ? status.raft_index + 1 : 0;
        } else if (code == COFRE_UNIMPLEMENTED) {
            s->users_version = 0;
            code = COFRE_OK;
        }
        cofre_reply_free(reply);
    }
    *ret_version = s->users_version;
    return source_result(s->c, code, why);
}

int source_is_inherited(struct source *s, bool *ret_is_inherited,
                        struct buf *why)
{
    Pb__StatusRequest request = PB__STATUS_REQUEST__INIT;
    struct cofre_reply *reply = NULL;
    int code = cofre_call(s->c, RPC_PATH(Maintenance, Status), &request.base,
                          &pb__status_response__descriptor, &reply);
    if (code == COFRE_OK) {
        const Pb__StatusResponse *m = (const void *)cofre_reply_message(reply);
        *ret_is_inherited =
            version_is_inherited(version_parse(m->storageversion));
    }
    cofre_reply_free(reply);
    return source_result(s->c, code, why);
}

int source_times(struct source *s, int64_t after, struct times *ret,
                 struct buf *why)
{
    struct revision_times t;
    int code = revision_times_query(s->c, after, &t);
    *ret = t.times;
    /* A member forgets the times before a compaction, and its first span then
     * seems to cover them. */
    if (ret->count && t.compact_revision > after + 1 &&
        ret->spans[0].revision >= t.compact_revision) {
        times_init(ret);
        times_add(ret, t.compact_revision - 1, 0, t.times.spans[0].to_s);
        for (uint32_t i = 0; i < t.times.count; i++) {
            times_append(ret, t.times.spans[i]);
        }
        times_release(&t.times);
    }
    return source_result(s->c, code, why);
}

int source_lease_ttls(struct source *s, struct restore_lease *leases,
                      size_t count, struct buf *why)
{
    return lease_ttls_query(s->c, leases, count, why);
}

int source_snapshot(struct source *s, int fd, struct buf *why)
{
    uint64_t store_bytes;
    Pbb__ReportRequest report = PBB__REPORT_REQUEST__INIT;
    report.begins_backup = true;
    /* Other servers lack this call, and any other error will occur again. */
    cofre_call(s->c, RPC_PATH(Backups, Report), &report.base,
               &pbb__report_response__descriptor, NULL);
    int err = source_expect_scan(s, &store_bytes, why);
    if (!err) {
        /* The whole transfer may take any time. */
        cofre_set_call_timeout(s->c, 0);
        cofre_set_silence_limit(s->c, s->scan_ms);
        err = source_result(s->c, cofre_snapshot(s->c, fd, NULL, NULL, NULL),
                            why);
    }
    source_expect_quick_responses(s);
    return err;
}

/* ---- parts of an observation ---- */

/* The code is of no use, because etcd's proxy replaces it with UNKNOWN. */
static bool source_is_out_of_range(struct source *s, const char *text)
{
    const char *error = cofre_error_text(s->c);
    return strstr(error, "mvcc: required revision") && strstr(error, text);
}

/* Repeats a request that a proxy has passed to a member before `revision`. */
static int source_call_at(struct source *s, int64_t revision, const char *path,
                          const ProtobufCMessage *request,
                          const ProtobufCMessageDescriptor *response,
                          struct cofre_reply **ret_reply, struct buf *why)
{
    for (uint64_t ms = 0; ms <= s->timeout_ms; ms += PROGRESS_INTERVAL_MS) {
        struct cofre_reply *reply = NULL;
        int code = cofre_call(s->c, path, request, response, &reply);
        if (code == COFRE_OK &&
            cofre_reply_header(reply).revision >= revision) {
            *ret_reply = reply;
            return 0;
        }
        cofre_reply_free(reply);
        if (code != COFRE_OK && !source_is_out_of_range(s, "future")) {
            return source_result(s->c, code, why);
        }
        cofre_run_for(s->c, PROGRESS_INTERVAL_MS);
    }
    buf_printf(why, "the member has not reached revision %" PRId64, revision);
    return ERR_UNAVAILABLE;
}

int source_hash(struct source *s, int64_t revision, bool is_newest,
                struct observation *o, uint64_t *ret_store_bytes,
                struct buf *why)
{
    Pb__HashKVRequest request = PB__HASH_KVREQUEST__INIT;
    struct cofre_reply *reply = NULL;
    request.revision = is_newest ? 0 : revision;
    int err = source_expect_scan(s, ret_store_bytes, why);
    err = err ? err
              : source_call_at(s, revision, RPC_PATH(Maintenance, HashKV),
                               &request.base, &pb__hash_kvresponse__descriptor,
                               &reply, why);
    source_expect_quick_responses(s);
    if (!err) {
        const Pb__HashKVResponse *m = (const void *)cofre_reply_message(reply);
        /* Before etcd 3.6 only the header has the revision of the hash. */
        o->revision = !is_newest         ? revision
                      : m->hash_revision ? m->hash_revision
                                         : cofre_reply_header(reply).revision;
        o->compact_revision = m->compact_revision > 0 ? m->compact_revision : 0;
        o->hash = m->hash;
        o->has_hash = true;
    }
    cofre_reply_free(reply);
    return err;
}

int source_leases(struct source *s, int64_t revision, struct observation *o,
                  struct buf *why)
{
    Pb__LeaseLeasesRequest request = PB__LEASE_LEASES_REQUEST__INIT;
    struct cofre_reply *reply = NULL;
    int err =
        source_call_at(s, revision, RPC_PATH(Lease, LeaseLeases), &request.base,
                       &pb__lease_leases_response__descriptor, &reply, why);
    if (err) {
        return err;
    }
    const Pb__LeaseLeasesResponse *m = (const void *)cofre_reply_message(reply);
    o->leases = mem_zalloc((m->n_leases + 1) * sizeof *o->leases);
    o->lease_count = m->n_leases;
    for (size_t i = 0; i < m->n_leases; i++) {
        o->leases[i].id = m->leases[i]->id;
    }
    qsort(o->leases, o->lease_count, sizeof *o->leases,
          observation_lease_order);
    cofre_reply_free(reply);
    return 0;
}

/* etcd reports this revision only with a hash. So it is found by bisection,
 * whose first read usually shows that it has not changed. */
int source_compact_revision(struct source *s, int64_t revision,
                            int64_t *compact_revision, struct buf *why)
{
    int64_t least = *compact_revision, most = revision;
    for (int64_t tried = least ? least : 1; least < most;
         tried = least + (most - least) / 2) {
        const struct cofre_get_options at = {.revision = tried};
        int code = cofre_get(s->c, COFRE_STR("backup"), &at, NULL);
        if (code == COFRE_OK) {
            most = tried > 1 ? tried : least;
        } else if (source_is_out_of_range(s, "compacted")) {
            least = tried + 1;
        } else {
            return source_result(s->c, code, why);
        }
    }
    *compact_revision = least;
    return 0;
}

/* ---- watches ---- */

static void source_stream_wake(struct source_stream *w)
{
    if (w->is_waiting) {
        cofre_stop(w->c);
    }
}

static void source_stream_on_end(void *ctx, int code, const char *text)
{
    struct source_stream *w = ctx;
    if (!w->err) {
        w->err = ERR_UNAVAILABLE;
        buf_printf(&w->reason, "the watch was terminated: %s",
                   text ? text : "");
    }
    source_stream_wake(w);
}

static void source_stream_deliver(struct source_stream *w,
                                  const Pb__WatchResponse *m)
{
    for (size_t i = 0; i < m->n_events; i++) {
        w->is_interrupted |= !w->on_event(w->ctx, m->events[i]);
        w->delivered_revision = m->events[i]->kv->mod_revision;
    }
    if (m->n_events == 0 && w->is_progress_exact && m->header &&
        m->header->revision > w->delivered_revision) {
        w->delivered_revision = m->header->revision;
    }
}

static void source_stream_on_news(void *ctx, const struct cofre_watch_news *n)
{
    struct source_stream *w = ctx;
    if (w->err) {
        return;
    }
    if (n->canceled) {
        w->err = n->compact_revision ? ERR_COMPACTED : 0;
        source_stream_on_end(w, COFRE_CANCELED, n->cancel_reason);
    } else if (w->is_waiting) {
        source_stream_deliver(w, (const Pb__WatchResponse *)n->message);
        if (n->progress || w->is_interrupted) {
            source_stream_wake(w);
        }
    } else {
        size_t size = protobuf_c_message_get_packed_size(n->message);
        buf_append(&w->deferred, &size, sizeof size);
        buf_reserve(&w->deferred, size);
        w->deferred.size += protobuf_c_message_pack(
            n->message, w->deferred.data + w->deferred.size);
    }
}

static void source_stream_deliver_deferred(struct source_stream *w)
{
    for (size_t at = 0, size; at < w->deferred.size; at += size) {
        memcpy(&size, w->deferred.data + at, sizeof size);
        at += sizeof size;
        Pb__WatchResponse *m =
            pb__watch_response__unpack(NULL, size, w->deferred.data + at);
        if (!m) {
            abort(); /* no memory */
        }
        source_stream_deliver(w, m);
        pb__watch_response__free_unpacked(m, NULL);
    }
    buf_reset(&w->deferred, 0);
}

static void source_stream_close(struct source_stream *w)
{
    cofre_watcher_free(w->watcher);
    buf_release(&w->reason);
    buf_release(&w->deferred);
    *w = (struct source_stream){0};
}

static int source_stream_open(struct source_stream *w, struct cofre *c,
                              int64_t from_revision,
                              bool (*on_event)(void *ctx, const Pb__Event *e),
                              void *ctx, struct buf *why)
{
    const struct cofre_watch_options all = {.range_end = {"", 1},
                                            .start_revision = from_revision};
    struct cofre_status status;
    *w = (struct source_stream){.c = c,
                                .on_event = on_event,
                                .ctx = ctx,
                                .delivered_revision = from_revision - 1,
                                .reason = BUF_INIT(REASON_MAX),
                                .deferred = BUF_INIT(SIZE_MAX)};
    int code = cofre_status(c, &status);
    if (code == COFRE_OK) {
        w->is_progress_exact = cofre_progress_is_exact(status.version);
        w->endpoint = cofre_current_endpoint(c);
        w->watcher = cofre_watcher_new(c, source_stream_on_news, w);
        cofre_watcher_on_end(w->watcher, source_stream_on_end);
        cofre_watcher_never_resume(w->watcher);
        code = cofre_watch_add(w->watcher, (struct cofre_bytes){"", 1}, &all);
    }
    return source_result(c, code, why);
}

static int64_t source_clock_ms(void)
{
    return (int64_t)(clock_now_ns() / 1000000);
}

/* Receives events for `limit_ms`, or until those up to `revision` are
 * delivered; 0: for the whole time. */
static int source_stream_run(struct source_stream *w, int64_t revision,
                             int64_t limit_ms, struct buf *why)
{
    int64_t end_ms = source_clock_ms() + limit_ms;
    int code = COFRE_OK;
    source_stream_deliver_deferred(w);
    for (int64_t left_ms = limit_ms;
         code == COFRE_OK && left_ms > 0 && !w->err && !w->is_interrupted &&
         (revision == 0 || w->delivered_revision < revision);
         left_ms = end_ms - source_clock_ms()) {
        if (revision) {
            cofre_watch_progress(w->watcher);
        }
        w->is_waiting = true;
        code = cofre_run_for(w->c, revision ? PROGRESS_INTERVAL_MS
                                            : (uint64_t)left_ms);
        w->is_waiting = false;
    }
    w->is_interrupted = false;
    if (w->err == ERR_UNAVAILABLE) {
        buf_append_slice(why, buf_slice(&w->reason));
    }
    return w->err ? w->err : source_result(w->c, code, why);
}

static bool source_is_compacted(struct source *s, int64_t revision)
{
    const struct cofre_get_options at = {.revision = revision};
    return cofre_get(s->c, COFRE_STR("backup"), &at, NULL) != COFRE_OK &&
           source_is_out_of_range(s, "compacted");
}

/* Servers reject a comparison with the empty key. A proxy with a namespace
 * accepts it, because it adds its prefix first. */
static bool source_has_namespace(struct source *s)
{
    Pb__Compare compare = PB__COMPARE__INIT, *all = &compare;
    Pb__TxnRequest request = PB__TXN_REQUEST__INIT;
    struct cofre_reply *reply = NULL;
    request.n_compare = 1;
    request.compare = &all;
    int code = cofre_call(s->c, RPC_PATH(KV, Txn), &request.base,
                          &pb__txn_response__descriptor, &reply);
    cofre_reply_free(reply);
    return code == COFRE_OK;
}

int source_watch(struct source *s, int64_t from_revision,
                 bool (*on_event)(void *ctx, const Pb__Event *event), void *ctx,
                 struct buf *why)
{
    source_unwatch(s);
    if (source_has_namespace(s)) {
        buf_append_str(
            why,
            "the endpoint is a proxy with --namespace, so its watch does not "
            "cover all keys in the backup; use the members' endpoints");
        return ERR_UNAVAILABLE;
    }
    /* A watch may start at the compacted revision, but that may lack changes.
     */
    if (source_is_compacted(s, from_revision - 1)) {
        return ERR_COMPACTED;
    }
    return source_stream_open(&s->watch, s->c, from_revision, on_event, ctx,
                              why);
}

void source_unwatch(struct source *s)
{
    source_stream_close(&s->watch);
    s->users_index = 0; /* another cluster may have the same index */
}

int source_collect(struct source *s, int64_t duration_ms, struct buf *why)
{
    return source_stream_run(&s->watch, 0, duration_ms, why);
}

int source_await(struct source *s, int64_t revision, int64_t limit_ms,
                 bool *ret_is_delivered, struct buf *why)
{
    struct source_stream *w = &s->watch;
    bool is_left_behind = w->endpoint != cofre_current_endpoint(s->c);
    int err = source_stream_run(
        w, revision, is_left_behind ? LEFT_BEHIND_MS : limit_ms, why);
    *ret_is_delivered = w->delivered_revision >= revision;
    if (is_left_behind && !*ret_is_delivered) {
        source_stream_on_end(w, COFRE_UNAVAILABLE,
                             "the member serving it is not responding");
    }
    return err;
}

struct source_first {
    int64_t revision;
    struct buf *record;
};

static bool source_take_first(void *ctx, const Pb__Event *event)
{
    struct source_first *f = ctx;
    if (f->record->size == 0 && event->kv->mod_revision == f->revision) {
        changes_add_event(f->record, event, 0);
    }
    return false;
}

int source_first_change(struct source *s, int64_t revision, struct buf *record,
                        struct buf *why)
{
    struct source_stream w = {0};
    struct source_first first = {revision, record};
    int err = 0;
    if (revision > 1) {
        err = source_stream_open(&w, s->c, revision, source_take_first, &first,
                                 why);
        err = err ? err
                  : source_stream_run(&w, revision, FIRST_CHANGE_SHORT_MS, why);
    }
    /* A bump has no event, and etcd's proxy sends no progress notification. */
    if (!err && w.is_progress_exact && w.delivered_revision < revision &&
        !source_is_compacted(s, revision - 1)) {
        err = source_stream_run(&w, revision, FIRST_CHANGE_MS, why);
        if (!err && w.delivered_revision < revision) {
            buf_append_str(why, "the server does not deliver past events");
            err = ERR_UNAVAILABLE;
        }
    }
    if (!err && record->size == 0) {
        buf_append_str(record, LABEL_NO_RECORD);
    }
    source_stream_close(&w);
    return err == ERR_COMPACTED ? 0 : err;
}

void source_free(struct source *s)
{
    source_unwatch(s);
    cofre_close(s->c);
    free(s);
}
