/*
 * The differential test makes the same random calls to an etcd and to a cofre,
 * and compares every answer.
 *
 * A run is a list of steps that is generated from a seed. Both sides begin
 * with an empty store at the same revision. So a run, or the shorter one that
 * shrinking finds, has the same meaning whenever it is repeated. Each side
 * executes the steps on a thread of its own and writes one text per step; the
 * texts must be equal. Values that a server chooses are replaced by names
 * first (rules.c).
 *
 * Some values of requests are known only when the request is sent: a revision
 * relative to the run's first one, the n-th lease whose id the server chose,
 * the member with a role. Requests have numbers from the ranges MARK_* in
 * their place.
 */
#ifndef TESTS_DIFF_H
#define TESTS_DIFF_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/rng.h"
#include "grpc/grpc.h"
#include "proto/election.pb-c.h"
#include "proto/findings.pb-c.h"
#include "proto/health.pb-c.h"
#include "proto/keys.pb-c.h"
#include "proto/limits.pb-c.h"
#include "proto/lineage.pb-c.h"
#include "proto/load.pb-c.h"
#include "proto/lock.pb-c.h"
#include "proto/migration.pb-c.h"
#include "proto/node.pb-c.h"
#include "proto/rpc.pb-c.h"
#include "proto/times.pb-c.h"
#include "proto/users.pb-c.h"

enum {
    PATIENCE_MS = 20000,
    SHRINKING_PATIENCE_MS = 1500,
    LEVEL_REVISIONS = 16,
    MEMBERS_MAX = 3,
    GUEST = MEMBERS_MAX, /* index of an added member, which has no role */
    NO_MEMBER = -1,
    STREAMS_MAX = 6,
    WATCHERS_MAX = 64, /* watchers of a stream, including canceled ones */
    DRAWN_MAX = 64,    /* leases of a run whose id the server chose */
    ASYNC_MAX = 4,     /* calls in progress at the same time */
    STEPS_MAX = 4096,
    ANSWER_BYTES_MAX = 256 << 20,
};

/* plus or minus the distance to the run's first revision */
#define MARK_REVISION ((int64_t)1 << 60)
#define MARK_LEASE ((int64_t)1 << 61)  /* plus the index in side->drawn */
#define MARK_MEMBER ((int64_t)3 << 60) /* plus the role */
enum { MARK_SPAN = 1 << 20 };

enum step_kind {
    STEP_CALL, /* sends a request and receives all answers up to the status */
    /* sends the request `repeat` times, then half-closes the stream */
    STEP_KEEP_ALIVE,
    STEP_WATCH,    /* sends a WatchRequest and receives the response */
    STEP_SYNC,     /* waits until a stream has delivered all events */
    STEP_CLOSE,    /* closes a watch stream */
    STEP_EXPIRED,  /* waits until a lease has expired */
    STEP_BEGIN,    /* starts a call without waiting for its answer */
    STEP_AWAIT,    /* waits for the answer of that call */
    STEP_HEARD,    /* waits until that call has received `repeat` answers */
    STEP_CUT,      /* waits like STEP_HEARD, then cancels the call */
    STEP_APPEARED, /* waits until a range has `repeat` keys */
    STEP_SETTLE,   /* waits until all members report the same leader */
};

struct step {
    enum step_kind kind;
    const char *path;
    const ProtobufCMessage *request; /* in the run's arena */
    const ProtobufCMessageDescriptor *answer;
    int role;   /* 0: the leader; from 1 on: the followers */
    int stream; /* index of the watch stream or of the call in progress */
    int repeat;
    bool far;       /* a watcher whose start revision is not reached */
    int user;       /* the caller, see user_name() */
    bool is_signed; /* the run has users */
    int logs_in; /* the user that gets the token of an Authenticate; 0: none */
};

struct run {
    struct arena arena;
    struct step steps[STEPS_MAX];
    int count;
    int calls; /* number of steps that call a server */
};

/* ---- users: 0 has no token, 1 is root, the last one has an invalid token ----
 */
enum { USER_STRANGER = 5, USERS };
const char *user_name(int user);
const char *user_password(int user);

/* ---- message.c: any message through its descriptor ---- */
/* Prints the message in protobuf's text form on one line, and long bytes by
 * their size and checksum. */
void message_print(struct buf *out, const ProtobufCMessage *m);
/* Like message_print(), but nested messages for which `instead` returns true
 * are printed by it. */
typedef bool message_instead(struct buf *out, const char *name,
                             const ProtobufCMessage *m);
void message_print_with(struct buf *out, const ProtobufCMessage *m,
                        message_instead *instead);
/* Calls `each` for every present scalar, string and bytes field, including
 * those of nested messages. */
struct field {
    const ProtobufCMessage *message;
    const ProtobufCFieldDescriptor *desc;
    void *value; /* has the C type of the field */
};
void message_walk(ProtobufCMessage *m,
                  void (*each)(void *ctx, const struct field *f), void *ctx);
bool message_is(const ProtobufCMessage *m, const char *name);

/* ---- side.c: one of the two clusters ---- */
struct answer {
    struct buf bytes; /* messages, each after its size */
    int count;
    bool done;
    enum grpc_code code;
    char text[512];
};

struct member {
    struct grpc_channel *channel;
    uint64_t id;
    char url[64];
};

struct watcher {
    int64_t id;
    int64_t start_revision;
    int64_t last_revision; /* revision of the last event */
    bool is_live;
    bool is_compacted; /* canceled by the server because of a compaction */
    bool was_fragment;
    struct buf events;
};

struct side;

struct stream {
    struct side *side;
    struct grpc_client_call *call;
    int role;
    struct watcher watchers[WATCHERS_MAX];
    int count;
    struct buf control; /* responses without events */
    bool created, canceled;
    int64_t progress_revision;
};

struct waiting {
    struct grpc_client_call *call;
    struct answer answer;
    const struct step *step;
};

struct side {
    const char *name;
    struct loop *loop;
    struct member members[MEMBERS_MAX + 1];
    int member_count;
    int roles[MEMBERS_MAX]; /* index into `members` by role */
    uint64_t cluster_id;
    int64_t base;     /* revision at the start of a run */
    int64_t revision; /* the newest one in a header */
    /* the member called last; NO_MEMBER: side_meet() always waits */
    int last_member;
    int64_t drawn[DRAWN_MAX];
    int drawn_count;
    struct stream streams[STREAMS_MAX];
    struct waiting waiting[ASYNC_MAX];
    struct arena scratch;
    struct timer *tick; /* limits how long the loop waits */
    bool ticked;
    const struct run *run;
    char **results;       /* one text per step */
    const char *spoil;    /* self-test: a path whose answers are changed */
    uint64_t patience_ms; /* maximum wait for a response on a stream */
    bool is_lost;         /* a server does not respond */
    /* when a lease was granted that should expire in this run */
    uint64_t short_ns;
    bool is_late; /* the lease may have expired before the keys were put */
    /* a member was ended or frozen, so side_meet() does nothing */
    bool is_apart;
    bool has_users;  /* the run has users */
    uint64_t rights; /* revision of the auth store at the start of a run */
    int user;        /* the user of the next call */
    char tokens[USERS][2048];
};

void side_open(struct side *s, const char *name, const char *urls);
void side_close(struct side *s);
void side_drop_results(struct side *s);
/* Waits until all members report the same leader. */
bool side_settle(struct side *s);
/* users.c: deletes all users and roles, and disables authentication. */
void side_clean_users(struct side *s);
/* Logs in as root, if authentication is enabled. */
void side_log_in(struct side *s, int member);
/* Deletes all keys and leases, disarms all alarms, and closes the streams. */
void side_clean(struct side *s);
/* Advances the store to `revision`, which is at least LEVEL_REVISIONS ahead,
 * and compacts all earlier revisions. */
void side_level(struct side *s, int64_t revision);
/* Makes a call. The caller releases the answer. */
void side_call(struct side *s, int member, const char *path,
               const ProtobufCMessage *request, struct answer *ret);
struct grpc_client_call *side_begin(struct side *s, int member,
                                    const char *path,
                                    const ProtobufCMessage *request,
                                    struct answer *ret);
void side_wait(struct side *s, const struct answer *a);
/* Replaces the MARK_* numbers of a request. The result is in scratch memory. */
ProtobufCMessage *side_request(struct side *s, const ProtobufCMessage *m);
/* Waits until this member has applied all committed entries. */
void side_barrier(struct side *s, int member);
/* Call before a call to `member`, so that replication delay causes no
 * difference: waits until the member has applied all committed entries. For
 * calls about leases, which a follower forwards, also waits for the leader. */
void side_meet(struct side *s, int member, const char *path);
/* Runs the loop once, for at most `ms`. */
void side_spin(struct side *s, uint64_t ms);
/* The i-th message of an answer, in scratch memory; NULL: it cannot be decoded.
 */
ProtobufCMessage *side_message(struct side *s, const struct answer *a, int i,
                               const ProtobufCMessageDescriptor *type);

/* ---- watch.c ---- */
void watch_request(struct side *s, const struct step *step, struct buf *out);
void watch_sync(struct side *s, const struct step *step, struct buf *out);
void watch_close(struct side *s, int stream);

/* ---- rules.c: allowed differences ---- */
/* Replaces the values that the server chose by names, and sorts unordered
 * lists. */
void rules_apply(struct side *s, const struct step *step, ProtobufCMessage *m);
/* The row of defects.md that exempts the step from the comparison; NULL: none.
 */
const char *rules_exempt(const struct step *step);

/* ---- proxy.c: a cofre behind its gRPC proxy ---- */
/* Call this if the cofre is called through `count` proxies, each in front of
 * another member. */
void proxy_begin(int count);
/* The reason why calls of this RPC, this step, or a row with this rule are not
 * compared; NULL: they are. */
const char *proxy_exempt_path(const char *path);
const char *proxy_exempt_step(const struct step *step);
const char *proxy_exempt_row(const char *rule);
/* Removes the proxy's own values from an answer to `step`; NULL: from a watch
 * response. */
void proxy_apply(const struct step *step, ProtobufCMessage *m);

/* ---- execute.c ---- */
/* Executes all steps of side->run. Fills side->results, whose texts are freed
 * by free(). */
void execute(struct side *s);

/* ---- gen*.c: generate a run from its seed ---- */
struct gen {
    struct rng rng;
    struct run *run;
    int members;
    int revisions;            /* estimated number of revisions */
    int drawn;                /* leases whose id the server chose */
    int streams_open;         /* a bit for each stream */
    int watches[STREAMS_MAX]; /* watchers created on each stream */
    int64_t compacted;
    unsigned next_word;
    int nesting;   /* depth of the current transaction */
    bool bulk;     /* the run has many keys */
    bool draws;    /* the server chooses the ids of some leases */
    bool has_huge; /* a value near the size limit was generated */
    bool has_users;
};
/* A run for a store with the data of earlier ones, see gen_storage.c. */
void gen_storage_run(struct run *r, uint64_t seed, int members);
void gen_run(struct run *r, uint64_t seed, int members, bool has_users);
struct step *gen_add(struct gen *g, enum step_kind kind, const char *path,
                     const void *request,
                     const ProtobufCMessageDescriptor *answer);
uint64_t gen_below(struct gen *g, uint64_t n);
bool gen_chance(struct gen *g, unsigned percent);
ProtobufCBinaryData gen_key(struct gen *g);
ProtobufCBinaryData gen_next_key(struct gen *g);
ProtobufCBinaryData gen_end(struct gen *g, ProtobufCBinaryData key);
ProtobufCBinaryData gen_value(struct gen *g);
ProtobufCBinaryData gen_bytes(struct gen *g, const void *data, size_t size);
int64_t gen_revision(struct gen *g);
int64_t gen_number(struct gen *g);
int64_t gen_lease(struct gen *g);
void gen_kv(struct gen *g);
void gen_txn(struct gen *g);
void gen_lease_call(struct gen *g);
void gen_expiry(struct gen *g);
void gen_watch(struct gen *g);
void gen_sync_all(struct gen *g);
void gen_watch_end(struct gen *g);
void gen_admin(struct gen *g);
void gen_lock(struct gen *g);
void gen_auth(struct gen *g, int want);
/* Allocates a message in the run's arena. */
#define GEN_NEW(g, type, init) \
    ((type *)arena_dup(&(g)->run->arena, &(type)init, sizeof(type)))

/* ---- shrink.c ---- */
struct pair {
    struct side a, b; /* a: etcd, b: cofre */
    bool keeps_data;  /* a run begins with the store that the last one left */
};
/* Brings both sides to the same state and executes the run. Returns the first
 * step that differs, or -1. */
int pair_run(struct pair *p, const struct run *r);
/* Removes steps as long as the difference remains. *at: the step that differs.
 */
void shrink(struct pair *p, struct run *r, int *at);

#endif
