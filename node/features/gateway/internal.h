/* Private to gateway. */
#ifndef GATEWAY_INTERNAL_H
#define GATEWAY_INTERNAL_H

#include "base/admission/account.h"
#include "base/admission/fair_queue.h"
#include "gateway.h"
#include "pbjson/pbjson.h"

enum {
    /* Memory that a buffer keeps after its use. */
    GATEWAY_KEPT_BYTES = 64 << 10,
    /* Limit for the JSON of one response: base64 of the largest message, and
     * field names. */
    GATEWAY_JSON_BYTES_MAX = INT32_MAX,
};

/* A header without which nginx collects the parts of a stream. */
#define GATEWAY_UNBUFFERED_NAME "X-Accel-Buffering"
#define GATEWAY_UNBUFFERED_VALUE "no"

/* routes.c: finds the RPC of a path; NULL: none. */
const struct api_rpc *gateway_route_find(const struct gateway *g,
                                         const char *path);

/* websocket.c: the functions of struct admin_api; `ctx` is the gateway. */
void websocket_accept(void *ctx, struct admin_request *rq,
                      const struct admin_head *head, const char *path);
void websocket_check_unread(void *ctx);
void websocket_stop_all(void *ctx);

/* metadata.c: a call's deadline and metadata, from HTTP headers. */
struct gateway_metadata {
    struct arena arena;
    const char **list; /* name, value ..., NULL */
    size_t count;      /* number of names and values together */
    size_t capacity;
    bool has_timeout;
    uint64_t timeout_ns;
    /* An invalid grpc-timeout as received; NULL: valid. */
    const char *bad_timeout;
};
void gateway_metadata_read(struct gateway_metadata *m, const char *remote,
                           const char *const *headers);
/* Adds or replaces an entry. Both texts must live as long as `m`. */
void gateway_metadata_set(struct gateway_metadata *m, const char *name,
                          const char *value);
void gateway_metadata_release(struct gateway_metadata *m);

struct key_logins;
struct key_queues;
struct gateway_key;

/* Calls whose bodies wait to be converted. */
struct gateway_conversion {
    struct fair_queue queue;
    size_t spent_bytes;  /* converted in this pass */
    struct timer *timer; /* fires in the next pass */
};

struct gateway {
    struct gateway_config config;
    struct admin_api api;
    struct list websockets;
    struct buf wire; /* the request that is being encoded */
    struct key_logins *logins;
    struct key_queues *queues;
    struct gateway_conversion conversion;
};

struct gateway_call {
    struct gateway *gateway;
    const struct api_rpc *route; /* NULL: unknown path, or a key's */
    struct gateway_key *key;     /* NULL: not under /kv/ */
    const struct admin_api_handler *handler;
    void *ctx;
    struct gateway_metadata metadata;
    struct buf body;                /* not yet parsed */
    struct pbjson_scanner *scanner; /* A stream scans `body` with this. */
    struct grpc_partial partial;    /* counts `body` */
    struct buf answer;              /* JSON that is being written */
    bool is_too_large;              /* the body was too large and is dropped */
    bool is_body_bad;    /* a stream's body is not JSON; the rest is ignored */
    bool has_body_ended; /* the body may still await conversion */
    bool is_body_complete;
    struct waiter waiter;
    struct memory_holder kept_body; /* see gateway_keep_body() */
    struct memory_holder queued;    /* see gateway_admit_wait() */
    uint64_t client;   /* gateway_hash_client(); 0: not computed yet */
    uint64_t pass_ns;  /* the pass that converted the last message */
    int open_watches;  /* /v3/watch: created and not canceled */
    bool was_canceled; /* one of the watches was canceled */
    bool was_sent;     /* the gRPC call was started */
    bool is_paused;    /* see gateway_pause() */
    bool has_head;     /* handler->head was called */
    int json_err;      /* The error of converting the response to JSON. */
    /* An error that is found without a call to the server; 0: none. */
    enum grpc_code early;
    const char *early_text;
    uint64_t deadline_ms;         /* 0: none */
    struct grpc_client_call *rpc; /* NULL: not started, or ended */
    struct grpc_channel *channel; /* its own, so that it pauses alone */
};

/* key.c: requests under /kv/, see key.h. */
void gateway_key_start(struct gateway_call *c, const char *method,
                       const char *target, const char *const *headers);
void gateway_key_body_end(struct gateway_call *c);
void gateway_key_free(struct gateway_key *k); /* NULL is fine */
bool gateway_key_may_last(const char *method, const char *target,
                          const char *const *headers);
/* key_queue.c */
struct key_queues *gateway_queues_new(struct loop *l);
void gateway_queues_free(struct key_queues *all);
/* key_login.c */
struct key_logins *gateway_logins_new(void);
void gateway_logins_free(struct key_logins *all);

/* stream.c */
/* Sends the complete messages of the body, as far as the call's turn allows. */
void gateway_stream_body(struct gateway_call *c, bool is_end);
void gateway_stream_message(struct gateway_call *c, struct slice message);
/* Ends the response, and frees the call. */
void gateway_stream_status(struct gateway_call *c, enum grpc_code code,
                           const char *text);
/* Writes a stream's error as an object "error", which repeats the code as
 * "grpc_code" and "http_code" for older clients. */
void gateway_stream_error_json(struct buf *out, enum grpc_code code,
                               const char *text);

/* conversion.c */
void gateway_conversion_init(struct gateway *g);
/* Whether the body may be converted now. If not, gateway_convert() is called in
 * a later pass, unless the call leaves. If it sets *ret_error, the call must
 * fail instead. */
bool gateway_conversion_take(struct gateway_call *c, const char **ret_error);
/* Counts a stream's message, or the part that has arrived. Returns false if the
 * stream's next message must wait. */
bool gateway_conversion_count(struct gateway_call *c, size_t bytes);
/* No limit of its user counts a request without a call, so a tenant's waiting
 * ones may take only an eighth of the port's connections. Returns the error, or
 * NULL. */
const char *gateway_admit_wait(struct gateway_call *c);
/* Lets a call that does not wait yet go on in a later pass. */
void gateway_conversion_wait(struct gateway_call *c);
/* A hash of the user, or of the token if that belongs to none. */
uint64_t gateway_hash_caller(const struct gateway_call *c);
/* A hash of the user, or of the address if there is none. */
uint64_t gateway_hash_client(struct gateway_call *c);

/* gateway.c */
/* Sends what has arrived of a body under /v3/. If the body has ended, this may
 * free the call. */
void gateway_convert(struct gateway_call *c);
void gateway_drop_body(struct gateway_call *c);
/* Counts the complete body, if there is one, for the call's current client. */
void gateway_keep_body(struct gateway_call *c);
/* Sends the HTTP status that belongs to `code`, and the headers. */
void gateway_call_head(struct gateway_call *c, enum grpc_code code,
                       const char *text, bool is_stream, bool has_content);
/* Responds with an error and ends the call. The head must not have been sent.
 */
void gateway_call_fail(struct gateway_call *c, enum grpc_code code,
                       const char *text);
/* Pauses the gRPC calls while the client does not read. The request that is
 * first in a queue is never paused, because other requests wait for it. */
void gateway_update_pause(struct gateway_call *c);
/* Starts the gRPC call, without a message. */
void gateway_call_open(struct gateway_call *c);
/* Calls handler->end; the call is freed. */
void gateway_call_end(struct gateway_call *c, bool is_complete);

/* Records a refusal, and returns its text. */
const char *gateway_refuse(struct gateway_call *c, enum refusal_reason reason,
                           const char *text);
/* Call before converting a message into c->answer. */
void gateway_limit_answer(struct gateway_call *c, size_t message_size);

#endif
