/*
 * Checks the promises of docs/guides/tenants.md: a greedy tenant sends the most
 * expensive valid requests, and a quiet tenant must not notice.
 *
 * main.c runs episodes and checks the node after each. An episode (episodes.c)
 * writes a data set and sends volleys of calls (calls.c), whose messages come
 * from requests.c. A mix (mixes.c) is an episode that sustains several loads at
 * once, and a flood (floods.c) sends raw bytes (scripts.c). The quiet tenant
 * (quiet.c) has its own thread and loop. In a cluster (cluster.c), root and the
 * greedy tenant use the first member, and the quiet tenant uses the second.
 */
#ifndef GREEDY_H
#define GREEDY_H

#include <sys/types.h>

#include "base/rng.h"
#include "grpc/grpc.h"
#include "proto/proto.h"

/* The greedy tenant may use all keys from its prefix on, so that its open-ended
 * ranges are valid. The quiet tenant's prefix sorts before it. */
#define QUIET_PREFIX "/a/"
#define GREEDY_PREFIX "/b/"
#define GREEDY_END "/b0"
#define SINGLE_KEY "/b1" /* outside of the quota, which may be full */
#define KV "/etcdserverpb.KV/"
#define CLUSTER "/etcdserverpb.Cluster/"
#define LEASE "/etcdserverpb.Lease/"
#define ELECTION "/v3electionpb.Election/"
#define MAINTENANCE "/etcdserverpb.Maintenance/"
#define WATCH "/etcdserverpb.Watch/Watch"
#define PICK(rng, ...)                           \
    ((const uint64_t[]){__VA_ARGS__})[rng_below( \
        rng, sizeof((const uint64_t[]){__VA_ARGS__}) / sizeof(uint64_t))]

enum {
    /* Only ends a run that hangs. No machine is so busy. */
    DEADLINE_MS = 300000,
    /* Below the default of --max-request-bytes. */
    REQUEST_BYTES_MAX = 1500000,
    /* The name of an election is in a Txn three times. */
    ELECTION_BYTES_MAX = REQUEST_BYTES_MAX / 3,
    SENT_BYTES_MAX = 200 << 20, /* bounds the generator's own memory */
};

static inline uint64_t at_most(uint64_t n, uint64_t max)
{
    return n < max ? n : max;
}

/* ---- main.c ---- */
extern struct url node_tls_url; /* Only the first member listens for TLS. */
/* Prints the message and how to repeat the episode, and exits. Any thread. */
void greedy_fail(const char *format, ...)
    __attribute__((format(printf, 1, 2), noreturn));

/* ---- calls.c ---- */
struct user {
    struct loop *loop;
    struct grpc_channel *channel;
    const char *name;
    size_t node; /* The user connects to nodes[node]. */
    char token[256];
    bool may_be_refused; /* its other calls may be using all of its memory */
    bool uses_tls;       /* for new connections */
};
extern struct user root, greedy;

const struct url *user_url(const struct user *u);
/* The password is the name. */
void user_log_in(struct user *u, struct loop *l, size_t node, const char *name);
/* Makes a call that must succeed, and empties `request`. The response is valid
 * until the next call of this thread. */
struct slice user_ask(struct user *u, const char *path, struct buf *request);
/* The same, but passes each message of the response to `on_message`. */
void user_stream(struct user *u, const char *path, struct buf *request,
                 void (*on_message)(void *ctx, struct slice message));
/* Whether a call failed because the leader changed. Clients retry such calls.
 */
bool is_leader_change(const char *why);
/* The last field with this number; all zero if it is missing. */
struct proto_field field_of(struct slice message, uint32_t number);
/* The revision in the header of a response. */
uint64_t revision_of(struct slice response);

/* The first connection of a volley always reads promptly. */
enum reader { READS_PROMPTLY, READS_SLOWLY, READS_NOTHING, ABANDONS_CALLS };

/* Calls of the greedy tenant with one method. Any of them may be rejected. */
struct volley {
    const char *path;
    void (*encode)(struct buf *b, struct rng *r, uint64_t index);
    uint64_t count;
    uint64_t window;           /* most open calls; 0: all */
    uint64_t connection_count; /* 0: one */
    uint64_t watch_count;      /* requests on each stream; 0: unary calls */
    enum reader reader;
    bool is_patient; /* waits for all calls, however long they take */
    bool is_denied;  /* The tenant has no permission for its keys. */
    bool is_uniform; /* all calls have the same random options */
    /* The rest is private. */
    struct rng rng, options;
    struct grpc_channel **channels;
    struct timer *timer;
    uint64_t sent, ended, answered, succeeded, ticks;
};
void volley_start(struct volley *v, struct rng *r);
/* Waits for the calls, but once one has a response, only until the volley is
 * two seconds old. Closes the connections, which abandons the others. Returns
 * the number of successful calls, or of watch responses with events. */
uint64_t volley_finish(struct volley *v);
/* Closes the connections without waiting. */
void volley_abandon(struct volley *v);

/* ---- cluster.c ---- */
/* The quiet tenant's member keeps a fast disk, because the clients of a
 * follower that falls behind may time out. No tenant uses the spare member. */
enum { NODES_MAX = 3, QUIET_NODE = 1, SPARE_NODE = 2 };
struct node {
    struct url url;
    pid_t process_id;
    uint64_t id;
    struct user root; /* This user checks the member. */
};
extern struct node nodes[NODES_MAX];
extern size_t node_count;

/* The lists are separated by commas. Each member's tests/faults/slow_disk.c
 * reads a file in `directory`. False: a list is invalid. */
bool cluster_parse(char *urls, char *process_ids, const char *directory);
/* Logs in `root` and the root user of each member. */
void cluster_log_in(struct loop *l);

/* The following functions do not affect a single node. */

/* Chooses the leader, slows down some disks, and draws a fault. */
void cluster_disturb(uint64_t seed);
/* In one of `odds` calls, changes the membership, or makes the spare member
 * stop, recover, or wait for a disk that hangs. */
void cluster_risk_fault(uint64_t odds);
/* Ends all faults and delays, and waits until the members have caught up. */
void cluster_restore(void);
/* Lets a stopped member continue. Any thread may call this. */
void cluster_resume(void);

/* ---- sockets.c ---- */
struct wire {
    int fd;
    struct ssl_st *ssl; /* NULL: no TLS */
};
/* Returns a blocking connection. If it is narrow, the kernel buffers only about
 * 100 KB of its responses. */
struct wire wire_open(const struct user *u, bool is_http2, bool is_narrow);
void wire_never_block(struct wire w);
/* These return the number of bytes; 0: it would block; -1: it is closed. */
ssize_t wire_read(struct wire w, void *to, size_t size);
ssize_t wire_write(struct wire w, struct slice s);
/* Writes everything, unless the node closes the connection. */
void wire_send(struct wire w, struct slice s);
void wire_close(struct wire w);
/* Makes wire_close() reset the connection, which discards unread requests. */
void wire_never_linger(struct wire w);
/* Sends the head of an HTTP request. */
struct wire http_begin(const struct user *u, const char *path,
                       size_t body_size);
/* Sends an HTTP request, a GET if `json` is empty. */
struct wire http_ask(const struct user *u, const char *path, const char *json);
/* Reads the response, keeps its beginning in `text`, and closes the connection.
 * Returns whether the status is 200. */
bool http_finish(struct wire w, struct buf *text);

/* ---- requests.c ---- */
/* The keys of an episode: the prefix, `id`, `shared_bytes` of padding, the
 * index, and `tail_bytes` of padding. */
struct data_set {
    uint64_t id, count, shared_bytes, tail_bytes, value_bytes;
    bool is_noise;                     /* the values do not compress */
    uint64_t lease;                    /* granted for each episode */
    bool is_leased;                    /* the keys are attached to it */
    uint64_t first_revision, revision; /* before and after they were written */
};
extern struct data_set data;

/* Enclose an operation in a branch of a Txn. */
struct marks {
    size_t op, request;
};
struct marks op_begin(struct buf *b, uint32_t branch, uint32_t request);
void op_end(struct buf *b, struct marks m);
void add_key(struct buf *b, uint32_t field, uint64_t index);
/* The number of keys that encode_fill() puts. */
uint64_t keys_per_fill(void);
/* An upper bound for the two keys of a range. */
uint64_t span_bytes(void);
/* Encoders for volleys. */
void encode_long_key(struct buf *b, struct rng *r, uint64_t index);
void encode_scan(struct buf *b, struct rng *r, uint64_t index);
void encode_stream_scan(struct buf *b, struct rng *r, uint64_t index);
void encode_scanning_txn(struct buf *b, struct rng *r, uint64_t index);
void encode_fill(struct buf *b, struct rng *r, uint64_t index);
void encode_rewrite(struct buf *b, struct rng *r, uint64_t index);
void encode_put(struct buf *b, struct rng *r, uint64_t index);
void encode_denied_put(struct buf *b, struct rng *r, uint64_t index);
void encode_range(struct buf *b, struct rng *r, uint64_t index);
void encode_stream(struct buf *b, struct rng *r, uint64_t index);
void encode_delete(struct buf *b, struct rng *r, uint64_t index);
void encode_reading_txn(struct buf *b, struct rng *r, uint64_t index);
void encode_writing_txn(struct buf *b, struct rng *r, uint64_t index);
void encode_watch(struct buf *b, struct rng *r, uint64_t index);
void encode_key_watch(struct buf *b, struct rng *r, uint64_t index);
void encode_tall_txn(struct buf *b, struct rng *r, uint64_t index);
void encode_crowded_watch(struct buf *b, struct rng *r, uint64_t index);
void encode_leader(struct buf *b, struct rng *r, uint64_t index);
void encode_campaign(struct buf *b, struct rng *r, uint64_t index);
void encode_key_list(struct buf *b, struct rng *r, uint64_t index);
void encode_unknown_fields(struct buf *b, struct rng *r, uint64_t index);
void encode_lease(struct buf *b, struct rng *r, uint64_t index);
void encode_lock(struct buf *b, struct rng *r, uint64_t index);

/* ---- episodes.c ---- */
enum shape {
    ANY_SHAPE,
    TINY_KEYS,
    LONG_KEYS,
    LARGE_VALUES,
    ORDINARY_KEYS,
    FEW_KEYS
};

struct kind {
    const char *name;
    uint64_t (*run)(struct rng *r); /* returns the number of successes */
    enum shape shape;
    uint64_t successes_min; /* in a whole run */
};
extern const struct kind kinds[];
extern const size_t kind_count;

/* Writes a data set and runs the episode. Returns the number of successes. */
uint64_t episode_run(const struct kind *k, uint64_t seed, struct rng *r);

/* ---- mixes.c ---- */
/* These return the number of successful writes. */
uint64_t mix_run(struct rng *r);
/* No reads take the tenant's time, so the disks get the most work. */
uint64_t mix_run_writers(struct rng *r);

/* ---- scripts.c ---- */
enum protocol { HTTP1, HTTP2, WEBSOCKET };

struct script {
    struct buf bytes;
    size_t
        opening_bytes; /* the preface or the upgrade at the start of `bytes` */
    bool is_blocked;   /* The socket is narrow. */
    bool is_paused;    /* The client reads only after the flood. */
};
/* Repeats one request, until the script has about `bytes_max` at most. */
void script_draw(struct script *s, struct rng *r, enum protocol protocol,
                 size_t bytes_max);
/* The opening of this HTTP/2 script fills a narrow socket with responses. One
 * burst of gRPC calls follows, whose statuses cannot be sent. */
void script_draw_blocked(struct script *s, struct rng *r);
/* The opening of this HTTP/2 script starts streams that watch SINGLE_KEY or
 * renew leases. Each then fills its flow-control window with messages, so a
 * client that does not read makes the node pause the stream. */
void script_draw_paused(struct script *s, struct rng *r, size_t bytes_max);
/* Opens a stream of the gateway with several watches on SINGLE_KEY, and grants
 * no window. */
void script_draw_json_watches(struct script *s, struct rng *r);
/* Appends a frame that lets the node send all responses. */
void script_open_windows(struct buf *b);

/* ---- floods.c ---- */
uint64_t flood_with_http1(struct rng *r);
uint64_t flood_with_http2(struct rng *r);
uint64_t flood_behind_full_sockets(struct rng *r);
uint64_t flood_with_paused_streams(struct rng *r);
uint64_t flood_with_json_watches(struct rng *r);
uint64_t flood_with_websockets(struct rng *r);

/* ---- memory.c ---- */
/* Fails the run as soon as a member exceeds 512 MiB. */
void memory_watch(void);
/* Returns the peak memory of any member in bytes since the last call. */
uint64_t memory_take_peak(void);

/* ---- quiet.c ---- */
void quiet_start(void);
/* Prints its longest waits since the last report. */
void quiet_report(void);
/* Waits for a whole round of the quiet tenant's requests and their events.
 * Returns the revision that its watch has reached. */
uint64_t quiet_await_round(void);
/* While the quiet tenant rests, no share slows down the greedy one. */
void quiet_set_resting(bool rests);
/* A revision that the quiet tenant no longer needs. */
uint64_t quiet_revision(void);

#endif
