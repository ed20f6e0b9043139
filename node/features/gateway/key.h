/*
 * Private to gateway: requests under /kv/, where a URL is a key.
 *
 *   head -> key_request_read() -> end of the body -> [login] -> [lease] ->
 *   the request itself -> key_answer()
 *
 * Each step after the body is a gRPC call to this process's own server.
 */
#ifndef GATEWAY_KEY_H
#define GATEWAY_KEY_H

#include "base/table.h"
#include "internal.h"

#define KEY_TEXT "text/plain; charset=utf-8"
#define KEY_EVENTS "text/event-stream"
#define KEY_CHANGED "the key has changed"
#define KEY_MISSING "no such key"

enum {
    /* A request may log in this many times in a row. It needs another login if
     * users or roles change between a login and the use of its token. */
    KEY_LOGINS_MAX = 4,
};

enum key_action {
    KEY_READ,
    KEY_WAIT,   /* a read that completes at the next change */
    KEY_FOLLOW, /* all changes as server-sent events */
    KEY_WRITE,
    KEY_INCREMENT,
    KEY_LOCK,
    KEY_RENEW,
    KEY_DELETE,
};

/* The lines of a header with a list of ETags. */
struct key_tags {
    const char *line;
    const struct key_tags *next;
};

/* The headers If-*; NULL: not sent. */
struct key_conditions {
    const struct key_tags *match;
    const struct key_tags *none_match;
    const char *unmodified_since;
    const char *modified_since;
    const char *range;
};

/* The revision up to which a client has all changes. */
struct key_position {
    int64_t revision; /* -1: the present one */
    uint64_t mark;    /* see gateway_config.mark; 0: none */
};

/* The parsed head of an HTTP request. Slices and texts are in the arena. */
struct key_request {
    enum key_action action;
    struct slice name; /* the key, or a prefix that is empty or ends in '/' */
    bool is_folder;    /* the URL ends in '/' */
    bool is_recursive;
    bool has_values;
    bool is_json;
    bool is_head;
    int64_t revision;  /* reads the state at this revision; 0: the newest */
    const char *at;    /* reads the state at this moment; NULL: none */
    bool is_impatient; /* wait=false: a lock is only tried */
    bool is_resumed;   /* `after` is from Last-Event-ID */
    struct key_position after; /* waits for changes after it */
    int64_t ttl_s;             /* 0: none */
    int64_t increment;         /* may be negative */
    struct key_conditions conditions;
    const char *range; /* the Range header; NULL: none */
    const char *basic; /* base64 of USER:PASSWORD; NULL: none */
};

/* key_request.c: pure. Returns 0, or the HTTP status of an error, whose text is
 * in *ret_why. `target` is the request's, from /kv/ on. */
int key_request_read(struct arena *arena, const char *method,
                     const char *target, const char *const *headers,
                     struct key_request *ret, const char **ret_why);

/* key_condition.c: pure */
/* Reads "17" as in an ETag, 17, or 17@MARK as in the id of an event. */
bool key_parse_position(const char *text, struct key_position *ret);
/* Adds a line of If-Match or If-None-Match. False: it is malformed. */
bool key_tags_add(struct arena *arena, const struct key_tags **to,
                  const char *line);
enum key_verdict {
    KEY_PROCEED,
    KEY_PROCEED_WHOLE, /* the Range header does not apply */
    KEY_NOT_MODIFIED,  /* 304 */
    KEY_FAILED,        /* 412 */
};
/* Evaluates all conditions, in the order of RFC 9110, section 13.2.2, for a key
 * that was last changed in `revision` (0: it does not exist) at `time_s` (0:
 * unknown). */
enum key_verdict key_evaluate(const struct key_conditions *c, bool is_read,
                              int64_t revision, int64_t time_s);
/* Whether one of the conditions applies to writes. */
bool key_has_conditions(const struct key_conditions *c);
/* Whether they hold for each revision of a key that exists. */
bool key_needs_existence_only(const struct key_conditions *c);

/* key_text.c: pure */
/* Appends a name so that it is part of a URL and of one line: bytes that would
 * end either are percent-encoded. */
void key_put_name(struct buf *out, struct slice name);
/* Appends a value as part of one line. */
void key_put_value(struct buf *out, struct slice value);
/* Finds the part of `size` bytes that a Range header names. 0: it names none,
 * send everything; 206: a part; 416: outside. */
int key_find_range(const char *header, size_t size, size_t *ret_from,
                   size_t *ret_to);

/* A key-value pair of a response, borrowed from it. */
struct key_pair {
    struct slice key;
    struct slice value;
    int64_t revision; /* mod_revision; 0: the key does not exist */
    int64_t lease;
};
int key_read_pair(struct slice message, struct key_pair *ret);
/* Reads the revision in a ResponseHeader. */
int64_t key_read_header(struct slice message);

/* One gRPC call. */
struct key_step {
    const char *rpc;
    void (*on_message)(struct gateway_call *c, struct slice message);
    /* The call has ended with GRPC_OK. */
    void (*then)(struct gateway_call *c);
    /* The call has failed; NULL: key_fail(). */
    void (*failed)(struct gateway_call *c, enum grpc_code code,
                   const char *text);
    bool stays_open; /* further messages may follow the first one */
};

struct gateway_key {
    struct gateway_call *call;
    struct key_request request;
    int status; /* HTTP status of an error; 0: none was found */
    const char *why;
    const struct key_step *step;

    const char *token; /* obtained for request.basic; NULL: none */
    int stale_tokens;  /* This many tokens in a row were rejected. */
    int64_t lease;     /* lease granted for this request; 0: none */
    /* Continues after key_look_up(). */
    void (*on_looked_up)(struct gateway_call *c);
    /* Renews the lease of a lock that waits, or sends the heartbeat of an event
     * stream; NULL: neither. */
    struct timer *timer;
    bool has_lock; /* Only the lock's final renewal remains. */
    /* This Lock call waits while renewals and logins use gateway_call.rpc. */
    struct grpc_client_call *lock;

    /* Read from responses of the server: */
    int64_t revision;       /* mod_revision; 0: the key does not exist */
    int64_t lease_of_key;   /* 0: none */
    int64_t store_revision; /* revision of the ResponseHeader */
    bool succeeded;         /* the comparisons of the transaction succeeded */
    int64_t deleted;        /* number of deleted keys */
    int64_t renewed_s;      /* lifetime of a lease after its renewal */
    const char *headers[2 * ADMIN_ANSWER_HEADERS_MAX + 1];
    size_t header_count;

    /* key_queue.c */
    struct key_queue *queue; /* NULL: the request is in no queue */
    struct list queue_link;
    struct list ready_link;
    void (*on_first)(struct gateway_call *c);

    /* key_list.c */
    /* The list continues at this key. */
    struct buf next;
    /* key_keep_answer() has counted this much memory for the response. */
    size_t kept_bytes;
    /* key_folder_end() caches its result here; this is NULL until then. */
    uint8_t *end;
    /* More keys follow those of the last response. */
    bool has_more;
    /* The last key was in a subdirectory that has been listed already. */
    bool is_in_folder;
    /* This many names have been listed. */
    uint64_t names;

    /* key_watch.c */
    bool is_compacted; /* the changes after request.after are */
};

/* key.c */
/* Starts a call, and sends the message in gateway->wire. */
struct grpc_client_call *
key_start_rpc(struct gateway_call *c, const char *path,
              const struct grpc_client_handler *handler);
/* Starts the call `step` with the message in gateway->wire. */
void key_call(struct gateway_call *c, const struct key_step *step);
/* Cancels the gRPC calls and the timer of the request. */
void key_interrupt(struct gateway_call *c);
/* Trims the unsent response and counts its memory, before the request waits. */
void key_keep_answer(struct gateway_call *c);
/* Executes the request, after its login. Grants its lease first. */
void key_act(struct gateway_call *c);
struct buf *key_message(struct gateway_call *c); /* gateway->wire, emptied */
/* Reads the revisions of the key and the store, linearizably, and with
 * `needs_value` its lease, and its value into c->answer. */
void key_look_up(struct gateway_call *c, bool needs_value,
                 void (*then)(struct gateway_call *c));
/* Reads a RangeResponse as key_look_up() does. */
void key_take_value(struct gateway_call *c, struct slice message);
/* Unix time of a revision in seconds; 0: unknown. */
int64_t key_time_of(const struct gateway_call *c, int64_t revision);

/* key_write.c */
void key_write(struct gateway_call *c);
void key_delete(struct gateway_call *c);
void key_increment(struct gateway_call *c);
/* Reads a TxnResponse. */
void key_take_txn(struct gateway_call *c, struct slice message);

/* key_lock.c */
void key_lock(struct gateway_call *c);
void key_renew(struct gateway_call *c);

/* key_queue.c */
enum key_queue_kind { KEY_QUEUE_LOGIN, KEY_QUEUE_INCREMENT };
/* Calls `on_first` when all earlier requests with this kind and name have left
 * the queue, possibly before this returns. */
void key_queue_enter(struct gateway_call *c, enum key_queue_kind kind,
                     struct slice name,
                     void (*on_first)(struct gateway_call *c));
/* Leaves the queue, if the request is in one. */
void key_queue_leave(struct gateway_key *k);
/* Lets the requests that wait behind this one fail when their turn comes. */
void key_queue_fail_others(struct gateway_key *k, enum grpc_code code,
                           const char *text);

/* key_answer.c */
void key_add_header(struct gateway_call *c, const char *name,
                    const char *value);
void key_add_revision(struct gateway_call *c, int64_t revision);
/* This and the following five functions end the call. */
void key_answer(struct gateway_call *c, int status, const char *type,
                struct slice body);
/* Responds with the value in c->answer, or the part in the Range header, if the
 * conditions hold. */
void key_answer_value(struct gateway_call *c);
/* Like key_answer_value(), for a request that has waited: the 404 for a missing
 * key has an ETag, too, after which the client can wait again. */
void key_answer_state(struct gateway_call *c);
/* Responds with 304 or 412 and returns true, unless the verdict is to
 * proceed. */
bool key_answer_verdict(struct gateway_call *c, enum key_verdict verdict);
/* Responds with an error, after revoking the lease of the request. */
void key_refuse(struct gateway_call *c, int status, const char *text);
void key_fail(struct gateway_call *c, enum grpc_code code, const char *text);
/* Sends the head of a response of unknown length. */
void key_begin_stream(struct gateway_call *c, const char *type);

/* key_login.c: names and passwords become tokens. */
void key_login(struct gateway_call *c);
bool key_may_login_again(const struct gateway_key *k);
/* Returns whether the error is due to a token that a new login can replace. */
bool key_needs_login(const struct gateway_key *k, enum grpc_code code,
                     const char *text);
/* Replaces a token that the server has rejected, and repeats key_act(). */
void key_login_again(struct gateway_call *c);

/* key_list.c */
/* Lists a folder after key_look_up(). */
void key_list(struct gateway_call *c);
/* Lists the keys from `next` on, at the revision at which the list began. */
void key_list_continue(struct gateway_call *c);
/* The range of the keys that begin with the name of a folder. */
struct slice key_folder_begin(struct gateway_call *c);
struct slice key_folder_end(struct gateway_call *c);

/* key_watch.c */
void key_watch(struct gateway_call *c);

#endif
