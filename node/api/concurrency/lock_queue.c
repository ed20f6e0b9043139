/*
 * The queue of a lock or an election. Each waiter watches the last key created
 * before its own, so that a deletion wakes one waiter and not all. The entries
 * applied on this member are enough to decide: no older key can still appear.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "base/bug.h"
#include "proto/proto.h"
#include "session.h"

/* ---- search ---- */
struct queue_search {
    int64_t max;
    bool oldest;
    int64_t best; /* create revision; 0: none found */
    struct buf key;
    /* Only existing keys count, so that a lock works whatever its history is.
     */
    uint64_t work, work_max;
};

static bool api_queue_visit(void *ctx, const struct mvcc_kv *kv)
{
    struct queue_search *l = ctx;
    bool better = l->best == 0 || (l->oldest ? kv->create_revision < l->best
                                             : kv->create_revision > l->best);
    if (kv->create_revision <= l->max && better) {
        l->best = kv->create_revision;
        l->key.size = 0;
        buf_append_slice(&l->key, kv->key);
    }
    l->work += MVCC_ROW_WORK + kv->key.size;
    return l->work < l->work_max;
}

/* The range_end of the prefix: '0' follows '/'. */
static struct slice api_queue_end_of(struct slice prefix, uint8_t *to)
{
    proto_copy(to, prefix);
    to[prefix.size - 1]++;
    return slice_of(to, prefix.size);
}

int api_session_may_read(struct api *a, const struct grpc_call *call,
                         struct slice prefix)
{
    uint8_t *end = mem_alloc(prefix.size);
    int err = api_authorize_keys(a, call, AUTH_READ, prefix,
                                 api_queue_end_of(prefix, end));
    free(end);
    return err;
}

int api_session_find(struct api *a, struct slice prefix, int64_t max,
                     bool oldest, struct mvcc_kv *ret_kv)
{
    uint8_t *end = mem_alloc(prefix.size);
    struct mvcc_range range = {
        .key = prefix, .end = api_queue_end_of(prefix, end), .keys_only = true};
    uint64_t limit = api_is_strict(a) ? a->writes->gate.limit : UINT64_MAX;
    struct queue_search l = {.max = max,
                             .oldest = oldest,
                             .key = BUF_INIT(SIZE_MAX),
                             .work_max = limit};
    mvcc_note_range(*a->mvcc);
    int err = mvcc_range(*a->mvcc, &range, api_queue_visit, &l, NULL);
    free(end);
    if (err == 0 && l.work >= limit) {
        buf_printf(api_tenant_refusal(a, API_LIMIT_WORK),
                   "the keys under this lock or election name exceed %" PRIu64
                   " bytes (--max-write-work-bytes); use a name that no other "
                   "keys share as a prefix",
                   limit);
        err = API_OVER_LIMIT;
    }
    if (err == 0 && l.best == 0) {
        err = ERR_KEY_NOT_FOUND;
    }
    err = err ? err : mvcc_get(*a->mvcc, buf_slice(&l.key), ret_kv);
    buf_release(&l.key);
    return err;
}

/* ---- waiting ---- */
static void queue_watch_predecessor(struct api_session *s);

static void api_queue_stop_watching(struct api_session *s)
{
    list_remove(&s->wake.link);
    if (s->watch) {
        watch_stream_free(s->watch);
        s->watch = NULL;
    }
}

/* False also if the key was deleted and created again: the new key has a later
 * place in the queue. */
static bool queue_has_key(struct api_session *s)
{
    struct mvcc_stat stat;
    return mvcc_stat(*s->base.api->mvcc, s->key, &stat) == 0 &&
           stat.create_revision == s->create_revision;
}

static void queue_lose_key(struct api_session *s)
{
    s->queued = false;
    api_session_fail(&s->base, s->gone);
}

static bool queue_woken(struct waiter *w)
{
    struct api_session *s = container_of(w, struct api_session, wake);
    api_queue_stop_watching(s);
    if (queue_has_key(s)) {
        queue_watch_predecessor(s);
    } else {
        queue_lose_key(s);
    }
    return true;
}

/* A session that has waited calls this after a read index: a deletion of the
 * session's key may have been committed but not applied here, and then the next
 * one in the queue already holds the lock. */
static void api_queue_on_first(struct api_call *c)
{
    struct api_session *s = api_session_of(c);
    if (queue_has_key(s)) {
        s->next(s);
    } else {
        queue_lose_key(s);
    }
}

/* A watched key was deleted or the watch canceled: check again after the watch
 * hub has returned. */
static bool api_queue_emit(void *ctx, const struct watch_response *r)
{
    struct api_session *s = ctx;
    bool is_changed = r->event_count > 0 || r->canceled;
    if (is_changed && list_empty(&s->wake.link)) {
        api_queue_add(s->base.call, QUEUE_READ, &s->wake, queue_woken);
    }
    return true;
}

static void queue_watch_predecessor(struct api_session *s)
{
    struct api *a = s->base.api;
    struct mvcc_kv before;
    int err =
        api_session_find(a, s->prefix, s->create_revision - 1, false, &before);
    if (err == ERR_KEY_NOT_FOUND) {
        if (s->has_waited) {
            api_read(&s->base, api_queue_on_first);
        } else {
            api_queue_on_first(&s->base);
        }
        return;
    }
    err = err ? err : api_watch_check_size(a, before.key.size);
    if (err) {
        api_session_fail(&s->base, err);
        return;
    }
    struct watch_create create = {.key = before.key, .no_put = true};
    s->watch =
        watch_stream_new(a->config.watch, api_now_ms(a), api_queue_emit, s);
    watch_create(s->watch, &create);
    create.key = s->key;
    watch_create(s->watch, &create);
    s->has_waited = true;
}

void api_session_wait(struct api_session *s, int gone,
                      void (*next)(struct api_session *s))
{
    s->next = next;
    s->gone = gone;
    queue_watch_predecessor(s);
}

/* ---- the end ---- */
static int queue_find_predecessor(struct api *a, const struct api_place *p,
                                  struct mvcc_kv *ret_kv)
{
    const uint8_t *slash = memrchr(p->key.data, '/', p->key.size);
    struct slice prefix =
        slice_of(p->key.data, (size_t)(slash + 1 - p->key.data));
    /* A member that fails to open a new store ends its calls without one. */
    return *a->mvcc ? api_session_find(a, prefix, p->create_revision - 1, false,
                                       ret_kv)
                    : ERR_IO;
}

void api_session_encode_leave(struct api *a, const struct api_place *p,
                              struct buf *ret_txn)
{
    struct mvcc_kv before = {0};
    bool has_existed = p->create_revision != p->mod_revision;
    if (has_existed && queue_find_predecessor(a, p, &before) != 0) {
        return;
    }
    Pb__Compare waits = PB__COMPARE__INIT;
    waits.target = PB__COMPARE__COMPARE_TARGET__CREATE;
    waits.target_union_case = PB__COMPARE__TARGET_UNION_CREATE_REVISION;
    waits.create_revision = before.create_revision;
    waits.key = proto_binary(before.key);
    Pb__Compare mine = PB__COMPARE__INIT;
    mine.target = PB__COMPARE__COMPARE_TARGET__MOD;
    mine.target_union_case = PB__COMPARE__TARGET_UNION_MOD_REVISION;
    mine.mod_revision = p->mod_revision;
    if (HAS_BUG(LIFE_RETRY_UNMARKED)) {
        mine.target = PB__COMPARE__COMPARE_TARGET__CREATE;
        mine.target_union_case = PB__COMPARE__TARGET_UNION_CREATE_REVISION;
        mine.create_revision = p->create_revision;
    }
    mine.key = proto_binary(p->key);
    Pb__DeleteRangeRequest del = PB__DELETE_RANGE_REQUEST__INIT;
    del.key = proto_binary(p->key);
    Pb__RequestOp then = PB__REQUEST_OP__INIT;
    then.request_case = PB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    then.request_delete_range = &del;
    Pb__TxnRequest txn = PB__TXN_REQUEST__INIT;
    txn.compare = (Pb__Compare *[]){&mine, &waits};
    txn.success = (Pb__RequestOp *[]){&then};
    txn.n_compare = 1u + has_existed;
    txn.n_success = 1;
    size_t size = pb__txn_request__get_packed_size(&txn);
    uint8_t *data = mem_alloc(size);
    pb__txn_request__pack(&txn, data);
    buf_append_slice(ret_txn, slice_of(data, size));
    free(data);
}

/* The client has gone while it waited: its key would block the queue until the
 * lease expires. */
static void api_queue_leave(struct api_session *s)
{
    struct buf txn = BUF_INIT(SIZE_MAX);
    api_session_encode_leave(
        s->base.api,
        &(struct api_place){s->key, s->create_revision, s->mod_revision}, &txn);
    if (txn.size) {
        api_propose_detached(s->base.api, s->base.call, ENTRY_TXN,
                             buf_slice(&txn));
    }
    buf_release(&txn);
}

void api_session_end(struct grpc_call *call)
{
    struct api_call *c = grpc_call_ctx(call);
    struct api_session *s = c ? api_session_of(c) : NULL;
    if (s) {
        api_queue_stop_watching(s);
        if (s->queued) {
            s->queued = false;
            api_queue_leave(s);
        }
    }
    api_call_end(call);
}
