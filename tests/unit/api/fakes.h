/*
 * Fakes for tests of the services without a network: gRPC calls that record
 * their answers, and a replica of one member that commits a proposal when the
 * test requests it. Store, lessor, watch hub and apply are the real modules.
 */
#ifndef TESTS_UNIT_API_FAKES_H
#define TESTS_UNIT_API_FAKES_H

#include "../store.h"
#include "api/internal.h"
#include "base/arena.h"

/* ---- a call ---- */
struct grpc_call {
    struct arena arena;
    const struct grpc_method *method;
    void *ctx;
    const char *metadata[8]; /* pairs of name and value, ended by NULL */
    struct buf sent;         /* messages without a separator */
    uint32_t sizes[256];
    uint32_t count;
    bool is_local;
    bool finished;
    enum grpc_code code;
    char text[256];
    size_t queued; /* result of grpc_call_queued() */
    uint64_t waited_ms, deadline_ns;
    void *meter, *attachments;
    struct grpc_charge charge;
    void (*resume)(struct grpc_call *c);
    uint32_t refs;
    struct slice message;
    bool over;
    bool is_held;
    bool discards;
    const char *common_name;
    struct grpc_conn_state **conn; /* NULL: the call has no connection */
    uint64_t conn_owner;
    bool closes_conn;
    const char *address; /* NULL: a client at a Unix socket */
    int thread; /* the connection's I/O thread, from 1 on; 0: the loop */
    /* from grpc_call_hand_over() or grpc_call_offload() */
    bool (*work)(struct grpc_call *c, void *ctx);
    void *work_ctx;
    enum grpc_yield must_yield;
    /* NULL: from grpc_call_hand_over() */
    void (*returned)(struct grpc_call *c, void *ctx);
};

static struct {
    struct test_store store;
    struct lessor *lessor;
    struct watch_hub *hub;
    struct apply *apply;
    struct api *api;
    struct members members;
    const struct grpc_method *methods;
    uint32_t method_count;
    struct raft_status status;
    bool has_leader;
    uint64_t leaderless_ms;
    uint32_t sync_ms;
    uint64_t next_id;
    uint64_t index;
    uint64_t now_ms;
    struct list proposals, deferred;
    size_t window; /* the most proposals at a time; 0: no limit */
    struct list reads;
    bool applying;
    struct raft_progress progress[8];
    uint32_t progress_count;
    int promotion_err; /* the result of replica_confirm_promotion() */
    uint64_t promoting;
    void (*promote_done)(void *ctx, int err);
    const char *cluster_version; /* NULL: not determined yet */
    const char *downgrade; /* target version; NULL: no downgrade in progress */
    /* the request that was forwarded to the leader */
    int64_t forwarded;
    int forwarded_count;
    void *renewals[8192]; /* the contexts of forwarded renewals */
    struct fake_batch {
        const int64_t *leases;
        size_t count;
        void (*done)(void *ctx, const int64_t *ttls_s);
        void *ctx;
    } batch; /* the last one */
    void (*keepalive_done)(void *ctx, int err, int64_t ttl);
    void *done_ctx;
} fake;

/* ---- grpc.h ---- */
const struct grpc_method *grpc_call_method(const struct grpc_call *c)
{
    return c->method;
}
void *grpc_call_user(const struct grpc_call *c)
{
    return c->method->user;
}
struct arena *grpc_call_arena(struct grpc_call *c)
{
    return &c->arena;
}
void grpc_call_set_ctx(struct grpc_call *c, void *ctx)
{
    c->ctx = ctx;
}
void *grpc_call_ctx(const struct grpc_call *c)
{
    return c->ctx;
}
struct slice grpc_call_find(const struct grpc_call *c, struct slice key)
{
    for (int i = 0; c->metadata[i]; i += 2) {
        if (slice_eq_str(key, c->metadata[i])) {
            return slice_str(c->metadata[i + 1]);
        }
    }
    return (struct slice){NULL, 0};
}
uint64_t grpc_call_waited_ms(const struct grpc_call *c)
{
    return c->waited_ms;
}
uint64_t grpc_call_deadline_ns(const struct grpc_call *c)
{
    return c->deadline_ns;
}
bool grpc_call_alive(const struct grpc_call *c)
{
    return !c->finished && !c->over;
}
struct grpc_call *grpc_call_ref(struct grpc_call *c)
{
    c->refs++;
    return c;
}
void grpc_call_unref(struct grpc_call *c)
{
    assert_true(c->refs > 0);
    c->refs--;
}
struct slice grpc_call_keep_message(struct grpc_call *c)
{
    c->message = arena_slice(&c->arena, c->message);
    return c->message;
}
struct slice grpc_call_message(const struct grpc_call *c)
{
    return c->message;
}
void grpc_call_hold(struct grpc_call *c)
{
    c->is_held = true;
}
void grpc_call_resume(struct grpc_call *c)
{
    c->is_held = false;
}
struct slice grpc_call_common_name(const struct grpc_call *c)
{
    return c->common_name ? slice_str(c->common_name) : (struct slice){NULL, 0};
}
struct grpc_conn_state **grpc_call_conn_state(const struct grpc_call *c)
{
    return c->conn;
}
void grpc_call_set_conn_owner(const struct grpc_call *c, uint64_t owner)
{
    ((struct grpc_call *)(uintptr_t)c)->conn_owner = owner;
}
void grpc_call_close_conn(struct grpc_call *c)
{
    c->closes_conn = true;
}
void grpc_call_each_conn(const struct grpc_call *c,
                         void (*visit)(void *ctx,
                                       const struct grpc_conn_info *info),
                         void *ctx)
{
}
const char *grpc_call_remote(const struct grpc_call *c)
{
    return "";
}
struct slice grpc_call_address(const struct grpc_call *c)
{
    return slice_str(c->address ? c->address : "");
}
void grpc_send_parts(struct grpc_call *c, struct slice head,
                     struct bytes *const *parts, size_t count)
{
    if (!grpc_call_alive(c) || c->discards) {
        return;
    }
    assert_true(c->count < 256);
    size_t before = c->sent.size;
    buf_append_slice(&c->sent, head);
    for (size_t i = 0; i < count; i++) {
        buf_append_slice(&c->sent, bytes_slice(parts[i]));
    }
    c->sizes[c->count++] = (uint32_t)(c->sent.size - before);
}
void grpc_send_bytes(struct grpc_call *c, struct slice head, struct bytes *tail)
{
    grpc_send_parts(c, head, &tail, tail ? 1 : 0);
}
void grpc_send(struct grpc_call *c, const ProtobufCMessage *m)
{
    size_t size = protobuf_c_message_get_packed_size(m);
    uint8_t *data = mem_alloc(size + 1);
    protobuf_c_message_pack(m, data);
    grpc_send_bytes(c, slice_of(data, size), NULL);
    free(data);
}
void grpc_finish(struct grpc_call *c, enum grpc_code code, const char *text)
{
    if (!c->finished) {
        c->finished = true;
        c->code = code;
        snprintf(c->text, sizeof c->text, "%s", text ? text : "");
    }
}
void grpc_reply(struct grpc_call *c, const ProtobufCMessage *m)
{
    grpc_send(c, m);
    grpc_finish(c, GRPC_OK, NULL);
}
bool grpc_call_is_local(const struct grpc_call *c)
{
    return c->is_local;
}
uint64_t grpc_call_sent(const struct grpc_call *c)
{
    return c->sent.size;
}
struct grpc_charge *grpc_call_charge(struct grpc_call *c)
{
    return &c->charge;
}
void grpc_call_set_meter(struct grpc_call *c, void *meter)
{
    c->meter = meter;
}
void *grpc_call_meter(const struct grpc_call *c)
{
    return c->meter;
}
void **grpc_call_attachments(struct grpc_call *c)
{
    return &c->attachments;
}
size_t grpc_call_queued(const struct grpc_call *c)
{
    return c->queued;
}
void grpc_call_on_drain(struct grpc_call *c, size_t low,
                        void (*resume)(struct grpc_call *c))
{
    c->resume = resume;
}

/* -1: the connection belongs to the loop. If a test sets c->thread, it also
 * runs `work`, as that I/O thread would. */
int grpc_call_thread(const struct grpc_call *c)
{
    return c->thread - 1;
}
void grpc_call_hand_over(struct grpc_call *c,
                         bool (*work)(struct grpc_call *c, void *ctx),
                         void (*given_back)(struct grpc_call *c), void *ctx)
{
    c->work = work;
    c->work_ctx = ctx;
    c->resume = given_back;
}
enum grpc_yield grpc_call_must_yield(const struct grpc_call *c)
{
    return c->must_yield;
}

void grpc_call_offload(struct grpc_call *c,
                       bool (*work)(struct grpc_call *c, void *ctx),
                       void (*returned)(struct grpc_call *c, void *ctx),
                       void *ctx)
{
    grpc_call_hand_over(c, work, c->resume, ctx);
    c->returned = returned;
}

static void *fake_alloc(void *ctx, size_t size)
{
    return arena_alloc(ctx, size);
}
static void fake_drop(void *ctx, void *p)
{
}
void *grpc_unpack(struct grpc_call *c, const ProtobufCMessageDescriptor *d,
                  struct slice message)
{
    ProtobufCAllocator a = {fake_alloc, fake_drop, &c->arena};
    void *m = protobuf_c_message_unpack(d, &a, message.size, message.data);
    if (!m) {
        api_fail_unmarshal(c);
    }
    return m;
}

#include "fake_replica.h"

/* ---- running the services ---- */
static inline int count_of(const struct list *l)
{
    int n = 0;
    for (const struct list *it = l->next; it != l; it = it->next) {
        n++;
    }
    return n;
}

/* Commits and applies all proposals. */
static inline void commit(void)
{
    while (!list_empty(&fake.proposals)) {
        struct replica_proposal *p =
            container_of(fake.proposals.next, struct replica_proposal, link);
        list_remove(&p->link);
        struct bytes *data = p->data;
        assert_int_equal(apply_request_id(bytes_slice(data)), p->id);
        api_applying(
            fake.api,
            &(struct raft_entry){.index = fake.index + 1, .data = data}, p);
        assert_int_equal(
            apply_entry(fake.apply, ++fake.index, 1, bytes_slice(data), p->out),
            0);
        fake.status.commit = fake.status.applied = fake.index;
        api_follow_rights(fake.api);
        watch_notify(fake.hub);
        fake.applying = true;
        p->done(p, 0);
        bytes_unref(data);
        fake.applying = false;
    }
    api_applied(fake.api);
}

/* Also applies the proposals that follow from applied entries. */
static inline void commit_all(void)
{
    do {
        commit();
        api_run_scheduler(fake.api);
    } while (!list_empty(&fake.proposals) || fake.api->writes->is_running);
}

static inline void fail_proposals(int err)
{
    while (!list_empty(&fake.proposals)) {
        struct replica_proposal *p =
            container_of(fake.proposals.next, struct replica_proposal, link);
        list_remove(&p->link);
        bytes_unref(p->data);
        p->done(p, err);
    }
}

static inline void confirm_reads(int err)
{
    while (!list_empty(&fake.reads)) {
        struct replica_read *rd =
            container_of(fake.reads.next, struct replica_read, link);
        list_remove(&rd->link);
        rd->done(rd, err);
        if (err) {
            return; /* the callback may have started another read */
        }
    }
}

static inline void tick(uint64_t ms)
{
    fake.now_ms += ms;
    api_tick(fake.api, fake.now_ms);
}

static inline void fake_keepalive(void *ctx, int64_t lease,
                                  void (*done)(void *, int, int64_t),
                                  void *done_ctx)
{
    fake.forwarded = lease;
    fake.renewals[fake.forwarded_count++] = done_ctx;
    fake.keepalive_done = done;
}

static inline void fake_keepalives(void *ctx, const int64_t *leases,
                                   size_t count,
                                   void (*done)(void *, const int64_t *),
                                   void *done_ctx)
{
    fake.batch = (struct fake_batch){leases, count, done, done_ctx};
}

/* The leader answers the renewal that was forwarded as number `at`. */
static inline void fake_renewed(int at, int err, int64_t ttl)
{
    fake.keepalive_done(fake.renewals[at], err, ttl);
}

static inline void fake_promote(void *ctx, uint64_t member, const char *token,
                                void (*done)(void *, int), void *done_ctx)
{
    fake.promoting = member;
    fake.promote_done = done;
    fake.done_ctx = done_ctx;
}

static inline uint64_t fake_connected(void *ctx, uint64_t id)
{
    return 0;
}

static inline uint64_t fake_id(void *ctx)
{
    return ++fake.next_id;
}

static inline const char *fake_version(void *ctx)
{
    return fake.cluster_version;
}

static inline bool fake_downgrade(void *ctx, const char **ret_target)
{
    *ret_target = fake.downgrade ? fake.downgrade : "";
    return fake.downgrade != NULL;
}

static inline uint64_t fake_clock_ms(void *ctx)
{
    return fake.now_ms;
}

static inline void fake_downgrade_set(void *ctx, bool enabled,
                                      const char *version)
{
    fake.downgrade = enabled ? "3.6.0" : NULL;
}

static inline int world_new(void **state)
{
    static struct member list[2];
    static char *urls[] = {(char *)(uintptr_t) "http://x:1"};
    memset(&fake, 0, sizeof fake);
    list_init(&fake.proposals);
    list_init(&fake.deferred);
    list_init(&fake.reads);
    for (int i = 0; i < 2; i++) {
        list[i] = (struct member){.id = (uint64_t)(7 + i),
                                  .name = (char *)(uintptr_t)(i ? "" : "n7"),
                                  .peer_urls = urls,
                                  .peer_url_count = 1,
                                  .client_urls = urls,
                                  .client_url_count = i ? 0 : 1,
                                  .is_learner = i == 1};
    }
    fake.members = (struct members){.cluster_id = 99, .list = list, .count = 2};
    fake.has_leader = true;
    fake.cluster_version = "3.7.0";
    fake.now_ms = 1000;
    fake.status = (struct raft_status){
        .id = 7, .leader = 7, .term = 3, .role = RAFT_LEADER};
    store_new(&fake.store);
    struct lessor_config lc = {.ttl_min_s = 2, .retry_ms = 7000};
    fake.lessor = lease_new(&lc);
    struct watch_config wc = {.mvcc = &fake.store.mvcc,
                              .response_bytes_max = 1 << 20,
                              .progress_interval_ms = 1000};
    fake.hub = watch_new(&wc);
    struct apply_config ac = {.mvcc = &fake.store.mvcc,
                              .db = &fake.store.db,
                              .lessor = fake.lessor,
                              .quota_bytes = 64 << 20,
                              .hooks = {.downgrade_set = fake_downgrade_set,
                                        .clock_ms = fake_clock_ms}};
    assert_int_equal(apply_new(&ac, &fake.apply), 0);
    struct api_config config = {
        .members = &fake.members,
        .mvcc = &fake.store.mvcc,
        .db = &fake.store.db,
        .lessor = fake.lessor,
        .watch = fake.hub,
        .apply = fake.apply,
        .member_id = 7,
        .quota_bytes = 64 << 20,
        .request_bytes_max = 2000,
        .txn_ops_max = 4,
        .write_work_max = 1 << 30,
        .election_timeout_ms = 1000,
        .request_timeout_ms = 7000,
        .strict_reconfig = true,
        .callbacks = {.forward_keepalive = fake_keepalive,
                      .forward_keepalives = fake_keepalives,
                      .forward_promote = fake_promote,
                      .connected_ms = fake_connected,
                      .next_request_id = fake_id,
                      .cluster_version = fake_version,
                      fake_downgrade},
    };
    fake.api = api_new(&config);
    api_set_joined(fake.api);
    api_set_caught_up(fake.api);
    fake.methods = api_methods(fake.api, &fake.method_count);
    lease_promote(fake.lessor, fake.now_ms, 0);
    return 0;
}

static inline int world_free(void **state)
{
    api_free(fake.api);
    watch_free(fake.hub);
    lease_free(fake.lessor);
    store_close(&fake.store);
    apply_free(fake.apply);
    return 0;
}

/* ---- calls ---- */
static inline void call_init(struct grpc_call *c, const char *path)
{
    memset(c, 0, sizeof *c);
    arena_init(&c->arena);
    buf_init(&c->sent, 64 << 20);
    for (uint32_t i = 0; i < fake.method_count; i++) {
        if (strcmp(fake.methods[i].path, path) == 0) {
            c->method = &fake.methods[i];
        }
    }
    assert_non_null(c->method);
}

static inline void call_message(struct grpc_call *c, struct slice message)
{
    /* The message is freed after the call, so that ASan detects a handler that
     * keeps a pointer to it. */
    uint8_t *borrowed = mem_alloc(message.size + 1);
    memcpy(borrowed, message.data ? message.data : (const uint8_t *)"",
           message.size);
    c->message = slice_of(borrowed, message.size);
    /* Most tests skip the interceptor. */
    if (c->charge.account == NULL &&
        api_charge_begin(
            c, api_tenant_get(fake.api, grpc_call_address(c), false))) {
        api_fail(c, API_OVER_LIMIT);
    } else {
        c->method->on_message(c, c->message);
    }
    free(borrowed);
}

static inline void call_pb(struct grpc_call *c, const void *message)
{
    const ProtobufCMessage *m = message;
    size_t size = protobuf_c_message_get_packed_size(m);
    uint8_t *data = mem_alloc(size + 1);
    protobuf_c_message_pack(m, data);
    call_message(c, slice_of(data, size));
    free(data);
}

static inline void call_end(struct grpc_call *c)
{
    c->over = true;
    api_ended(fake.api, c, c->finished ? c->code : GRPC_CANCELED);
    if (c->method->on_end) {
        c->method->on_end(c);
    }
    assert_int_equal(c->refs, 0);
    if (c->charge.account) {
        api_released(fake.api, &c->charge);
    }
    buf_release(&c->sent);
    arena_release(&c->arena);
}

/* The n-th message of the answer. */
static inline struct slice call_sent(const struct grpc_call *c, uint32_t n)
{
    assert_true(n < c->count);
    size_t at = 0;
    for (uint32_t i = 0; i < n; i++) {
        at += c->sizes[i];
    }
    return slice_of(c->sent.data + at, c->sizes[n]);
}

static inline void *call_answer(const struct grpc_call *c, uint32_t n,
                                const ProtobufCMessageDescriptor *d)
{
    struct slice s = call_sent(c, n);
    void *m = protobuf_c_message_unpack(d, NULL, s.size, s.data);
    assert_non_null(m);
    return m;
}

#define FREE(m) protobuf_c_message_free_unpacked(&(m)->base, NULL)

static inline void expect(const struct grpc_call *c, enum grpc_code code,
                          const char *text)
{
    assert_true(c->finished);
    assert_string_equal(c->text, text);
    assert_int_equal(c->code, code);
    assert_int_equal(c->count, code == GRPC_OK);
}

static inline void check_header(const Pb__ResponseHeader *h, int64_t revision)
{
    assert_non_null(h);
    assert_int_equal(h->cluster_id, 99);
    assert_int_equal(h->member_id, 7);
    assert_int_equal(h->raft_term, 3);
    assert_int_equal(h->revision, revision);
}

static inline ProtobufCBinaryData data_of(const char *text)
{
    return (ProtobufCBinaryData){strlen(text), (uint8_t *)(uintptr_t)text};
}

#endif
