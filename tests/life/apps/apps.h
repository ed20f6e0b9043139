/*
 * Applications that use the nodes' real gRPC services. Each is a coroutine, so
 * it makes blocking calls. They compare every response with the ledger, and
 * enforce docs/reference/guarantees.md.
 */
#ifndef LIFE_APPS_H
#define LIFE_APPS_H

#include "../life.h"
#include "proto/proto.h"
#include "proto/rpcs.h"

enum {
    /* This exceeds the node's request timeout, so that its errors are seen. */
    CALL_MS = 12 * SECOND,
    KEY_COUNT = 24, /* under kv/, and under heavy/ */
    LARGE_MEMORY_BYTES = 64 << 20,
};

struct app {
    const char *name, *user;
    void (*step)(void *state); /* is repeated until the applications leave */
    void *state;
    uint64_t pause_ms_max; /* between two steps */
    bool is_heavy;         /* It may be rejected or kept waiting. */
    struct coroutine coroutine;
    uint64_t wake_ms;   /* UINT64_MAX: it is not waiting */
    struct arena arena; /* has the responses of one step */
    uint32_t next_host;
    char *token;
    uint64_t login_ms;
    struct call_options {
        const char *errors; /* parts of expected errors, separated by | */
        struct host *host;  /* NULL: the hosts take turns */
        /* The call may block, and is canceled after this time. */
        uint64_t cancel_ms;
        bool is_read; /* It is repeated after Unavailable. */
    } next;           /* for one call */
    char error[200];  /* of the last call or stream */
};

/* ---- apps.c ---- */
extern struct app *app; /* the one that runs */
extern struct workload {
    bool has_users, is_leaving;
    uint32_t app_count;
    uint32_t pace_percent;  /* scales the pauses between writes */
    size_t value_bytes_max; /* for the heavy application */
} workload;

struct app *app_start(const char *name, const char *user, uint64_t pause_ms_max,
                      void (*step)(void *state), void *state);
void app_wait(uint64_t until_ms); /* returns earlier after app_wake() */
void app_wake(struct app *a);
void app_sleep(uint64_t ms);
#define PACED(ms) ((uint64_t)(ms)*workload.pace_percent / 100)

const char *app_text(ProtobufCBinaryData bytes); /* in its arena */
#define REQUIRE(condition)                                               \
    ((condition) ? (void)0                                               \
                 : life_fail("%s, %s:%d: %s", app ? app->name : "check", \
                             __FILE__, __LINE__, #condition))

/* ---- stream.c: one call to one member ---- */
struct stream {
    struct app *owner;
    struct process *process;
    const char *path;
    uint64_t opened_ms;
    bool has_ended, is_paused, needs_leader;
    enum grpc_code code;
    char *text;
    struct list link, responses;
    struct grpc_channel *channel;
    struct grpc_client_call *call;
};
bool stream_can_connect(const struct host *h);
struct stream *stream_open(struct host *h, const char *path);
void stream_send(struct stream *s, const ProtobufCMessage *m, bool is_last);
/* NULL: the stream has ended, or the time has come. */
void *stream_receive(struct stream *s, const ProtobufCMessageDescriptor *type,
                     uint64_t until_ms);
void stream_pause(struct stream *s, bool is_paused);
void stream_stall(struct stream *s, uint64_t ms); /* pauses for this time */
void stream_close(struct stream *s);

/* ---- client.c: logins, retries and the choice of a member ---- */
#define TYPE_OF(name) __typeof__(*name##__unpack(NULL, 0, NULL))
#define MESSAGE(name, ...) \
    (&(TYPE_OF(name)){.base = {&name##__descriptor}, __VA_ARGS__})
#define TEXT(text) proto_binary(slice_str(text))
#define SEND(s, name, is_last, ...) \
    stream_send(s, &MESSAGE(name, __VA_ARGS__)->base, is_last)
#define RECEIVE(s, name, until_ms) \
    ((TYPE_OF(name) *)stream_receive(s, &name##__descriptor, until_ms))
/* CALL(KV, Put, pb__put, .key = ...) returns a Pb__PutResponse, or NULL. */
#define CALL(service, method, stem, ...)             \
    ((TYPE_OF(stem##_response) *)client_call(        \
        RPC_PATH(service, method),                   \
        &MESSAGE(stem##_request, __VA_ARGS__)->base, \
        &stem##_response__descriptor))
void *client_call(const char *path, const ProtobufCMessage *request,
                  const ProtobufCMessageDescriptor *type);
struct stream *client_open(const char *path); /* NULL: try again later */
/* Fails the run unless a request that was sent at `sent_ms` may get this error.
 * See call_options.errors. */
void client_judge(const struct stream *s, uint64_t sent_ms, const char *text,
                  const char *errors);
/* Judges the status, or the lack of a response, and closes the stream. */
void client_give_up(struct stream *s, uint64_t sent_ms, const char *errors);

/* ---- ledger.c: every committed change ---- */
struct change {
    const char *key;
    int64_t revision, create_revision, lease;
    int64_t version; /* 0: a deletion */
    uint64_t value_hash, applied_ms;
    const struct change *older; /* of the same key */
    const struct change *next;  /* in the order of events */
};
extern struct ledger {
    int64_t revision;
    int64_t seen_revision; /* the highest one in any response */
    int64_t compacted;     /* the highest one that was requested */
} ledger;
/* NULL: the key does not exist at this revision. */
const struct change *ledger_get(const char *key, int64_t revision);
/* The keys in a range, in order and in the application's arena. */
const struct change **ledger_list(ProtobufCBinaryData key,
                                  ProtobufCBinaryData end, int64_t revision,
                                  size_t *ret_count);
/* The first change with at least this revision; NULL: there is none. */
const struct change *ledger_since(int64_t revision);
/* Requires that `kv` is the change; both may be NULL. */
void ledger_compare(const struct change *c, const Pb__KeyValue *kv,
                    bool has_value);

/* ---- liveness.c ---- */
void liveness_begin(void);
/* The operator does something that may interrupt the service. */
void liveness_disturb(void);
/* Since when the member has had to serve all requests; UINT64_MAX: it need not.
 * NULL means the leader. */
uint64_t liveness_serving_ms(const struct process *p);
/* Call when a request that does not block gets its response. */
void liveness_check_deadline(const struct stream *s, uint64_t sent_ms);
/* The name of a counter that should be 0 without clients; NULL: all are. */
const char *liveness_find_leak(const struct node *n);

/* ---- the applications ---- */
const char *keys_pick(void);
ProtobufCBinaryData keys_new_value(size_t size); /* a unique one */
void keys_check_range(const Pb__RangeRequest *rq, const Pb__RangeResponse *r,
                      int64_t revision);
void keys_begin(void);
void lists_begin(void);
void lists_stream(const Pb__RangeRequest *rq, uint64_t pause_ms);
struct app *watchers_start(const char *user, const char *prefix,
                           const char *end);
void watchers_begin(void);
void heavy_begin(void);
void admin_begin(void);

/* ---- sessions.c: a lease that is kept alive ---- */
struct session {
    int64_t lease, ttl_s;
    uint64_t renewed_ms;   /* when the last successful renewal was sent */
    uint64_t abandoned_ms; /* 0: it is still being renewed */
    bool is_revoked;
    struct session *older;
};
/* Starts an application that renews whichever session `*current` is. */
void sessions_keep_alive(struct session **current);
struct session *session_new(void);              /* NULL: the grant has failed */
bool session_is_valid(const struct session *s); /* `s` may be NULL */
void session_end(struct session *s);
void session_check_ttl(const struct session *s);
/* Call after each entry that `n` is the first to apply. */
void sessions_check(const struct node *n);
void contenders_begin(void);

#endif
