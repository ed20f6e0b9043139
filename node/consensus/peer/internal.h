/* Private header of peer/: struct peers, struct peer, and the connections that
 * they own. */
#ifndef PEER_INTERNAL_H
#define PEER_INTERNAL_H

#include "base/list.h"
#include "base/rng.h"
#include "base/version.h"
#include "peer/client.h"
#include "peer/frame.h"
#include "peer/peer.h"

/* Sent to other members together with ETCD_VERSION. A member rejects requests
 * of one whose versions are incompatible. */
#define PEER_MIN_CLUSTER_VERSION "3.0.0"

enum {
    PEER_TICK_MS = 100,
    /* Without it, a standby would cost the leader as many system calls as a
     * voter. Its reads and watches are delayed by at most this much. */
    PEER_BATCH_MS = 10,
    PEER_STREAM_BYTES_MAX = 64 << 20, /* queued in one stream */
    PEER_POSTS_MAX = 4,               /* concurrent POST /raft to one peer */
    PEER_POST_QUEUE_MAX = 64,
    PEER_POST_QUEUE_BYTES_MAX = 64 << 20,
    PEER_POST_IDLE_MS = 4000, /* less than the 5 s after which peers close */
    PEER_HEARTBEAT_MS =
        1666, /* link heartbeat: a third of the read timeout, 5 s */
    PEER_REDIAL_MS = 100,
    PEER_REDIAL_MS_MAX = 1000,
    PEER_DIAL_MS = 1000, /* the election timeout is added to it */
    PEER_PROBE_MS = 4000,
    PEER_URLS_MAX = 16,
    PEER_REMOTES_MAX = 64,             /* see peers_add_remote() */
    PEER_SERVERS_MAX = 1024,           /* accepted connections */
    PEER_BODY_BYTES_MAX = 4 << 20,     /* body of a request without entries */
    PEER_BODIES_BYTES_MAX = 256 << 20, /* bodies of all pending requests */
    /* A response to peer_fetch() has this size limit by default. */
    PEER_FETCH_BYTES_MAX = 16 << 20,
    PEER_SNAPSHOT_HEAD_BYTES_MAX = 1 << 20, /* the MSG_SNAP before a snapshot */
    PEER_SNAPSHOT_SLICE_BYTES = 256 << 10,
    /* Unwritten bytes at which reading pauses. */
    PEER_SNAPSHOT_HELD_BYTES_MAX = 1 << 20,
    PEER_SNAPSHOTS_IN_MAX = 4,
    PEER_SNAPSHOT_STALL_MS = 30000, /* the receiver's disk may be slow */
    /* The response comes when the receiver has installed the snapshot. TCP
       keep-alive detects a receiver that no longer exists. */
    PEER_SNAPSHOT_ANSWER_MS = 600000,
};

struct peer_server; /* an accepted connection, server.c */

/* ---- pool.c ---- */

void peer_pool_put(struct peer_pool *pool, struct peer_client *c);
/* NULL: no connection to `url` is idle. The caller must call
 * peer_client_hand_over(). */
struct peer_client *peer_pool_take(struct peer_pool *pool,
                                   const struct url *url);

/* ---- outgoing streams: opened by the peer, written by this member ---- */

struct peer_queued {
    struct raft_message m;
    size_t size; /* peer_frame_size_max() */
};

struct peer_outstream {
    struct peer *peer; /* NULL: replaced by a newer stream, or peer removed */
    struct peer_server *server;
    struct conn *conn;
    struct peer_frame_writer writer;
    struct peer_queued *ring; /* messages to send, from `first` on */
    uint32_t first, count, capacity;
    size_t bytes;         /* sum of the sizes in `ring` */
    struct timer *batch;  /* ends the wait of a standby's entries */
    bool wants_heartbeat; /* a link heartbeat is due */
    bool is_ending;       /* the last chunk must still be sent */
    uint64_t heartbeat_due_ms;
    uint64_t progress_ms; /* last time that the socket accepted output */
    size_t last_backlog;  /* conn_backlog() at the last tick */
};

void peer_outstream_attach(struct peer *p, enum peer_kind kind,
                           struct peer_server *server, struct conn *conn);
/* Queues a message. False: the queue is full, and the caller still owns `m`. */
bool peer_outstream_send(struct peer_outstream *s, struct raft_message *m);
bool peer_outstream_flush(struct peer_outstream *s, struct buf *out);
void peer_outstream_tick(struct peer_outstream *s, uint64_t now_ms);
/* Ends the stream and closes the connection. `is_drained`: the queue is sent
 * first, so that a removed member receives its removal; otherwise it is
 * dropped. */
void peer_outstream_end(struct peer_outstream *s, bool is_drained);
/* Frees the stream after its connection has closed; `err` as in on_closed. */
void peer_outstream_free(struct peer_outstream *s, int err);

/* ---- incoming streams: opened and read by this member ---- */

struct peer_instream {
    struct peer *peer;
    enum peer_kind kind;
    struct peer_client *client; /* NULL: reconnects at due_ms */
    bool is_attached;           /* the peer has accepted the stream */
    bool is_ended;              /* properly, by the last chunk */
    bool has_reader;
    struct peer_frame_reader reader;
    uint64_t due_ms;
    uint32_t backoff_ms;
    uint32_t url_at; /* number of the URL of `client` */
    int status; /* HTTP status of the last rejection, logged once; 0: none */
};

void peer_instream_init(struct peer_instream *s, struct peer *p,
                        enum peer_kind kind);
void peer_instream_tick(struct peer_instream *s, uint64_t now_ms);
/* The peer is alive: reconnects soon instead of after the whole backoff. */
void peer_instream_redial_soon(struct peer_instream *s);
void peer_instream_close(struct peer_instream *s);

/* ---- POST /raft ---- */

struct peer_body {
    struct list link;
    size_t size;
    uint8_t data[];
};

struct peer_post {
    struct peer *peer;
    struct peer_client *client;
    struct peer_body *body; /* body of the current request; NULL: idle */
    uint32_t url_at;
    int status;
    uint64_t idle_since_ms;
};

struct peer_pipeline {
    struct peer_post posts[PEER_POSTS_MAX];
    struct list queue;
    uint32_t count;
    size_t bytes;
};

void peer_pipeline_init(struct peer_pipeline *l, struct peer *p);
/* Encodes and sends or queues a message; the caller still owns `m`. False: the
 * queue is full, or the peer has no URL. */
bool peer_pipeline_send(struct peer *p, const struct raft_message *m);
void peer_pipeline_tick(struct peer *p, uint64_t now_ms);
void peer_pipeline_close(struct peer *p);

/* ---- probing ---- */

struct peer_probe {
    struct peer *peer;
    struct peer_client *client;
    bool is_pending;        /* a request has no response yet */
    const char *mix_up;     /* see peer_explain_response() */
    uint32_t logged_reason; /* CRC of the last failure's text; 0: healthy */
    uint32_t url_at;
    int status;
    uint64_t due_ms;
    uint64_t sent_ns; /* time of the request */
    uint64_t rtt_ns;  /* round-trip time of the last probe */
    struct histogram rtt;
};

void peer_probe_init(struct peer_probe *b, struct peer *p);
void peer_probe_tick(struct peer_probe *b, uint64_t now_ms);
void peer_probe_close(struct peer_probe *b);

/* ---- a peer ---- */

struct peer {
    struct list link;
    struct peers *peers;
    uint64_t id;
    bool is_remote;  /* see peers_add_remote() */
    bool is_retired; /* removed, and freed by the timer `later` */
    struct url *urls;
    uint32_t url_count;
    uint32_t url_at; /* number of the URL in use */
    struct peer_outstream *out[PEER_KINDS];
    struct peer_instream in[PEER_KINDS];
    struct peer_pipeline pipeline;
    struct peer_probe probe;
    bool is_active;
    bool is_unreachable_due; /* callbacks.unreachable must be called */
    uint64_t active_since_ms;
    uint64_t lost_count;
    uint64_t sent_bytes, received_bytes, sent_failures;
    struct { /* snapshots received from this peer, see struct peer_stats */
        uint32_t under_way;
        uint64_t bytes;
        uint64_t failed;
        struct histogram times;
    } snapshots;
};

/* The URL in use; NULL: the peer has none. */
const struct url *peer_url(const struct peer *p);
/* Connects to peer_url(), which must not be NULL. */
struct peer_client *peer_connect(struct peer *p,
                                 const struct peer_client_events *events,
                                 void *ctx);
/* Switches to the peer's next URL after a failure at the one numbered `tried`.
 */
void peer_rotate(struct peer *p, uint32_t tried);
void peer_activate(struct peer *p);
/* A connection to the peer failed. The peer stays active while this member
 * reads a stream from it, because only the end of that stream shows that the
 * peer is gone. If it became inactive before, no later event would activate it.
 */
void peer_deactivate(struct peer *p, const char *why);
/* Messages to the peer were lost: reports it to Raft as unreachable, soon. */
void peer_mark_unreachable(struct peer *p);
const char *peer_kind_text(enum peer_kind kind); /* "msgapp", "message" */
const char *peer_kind_log(enum peer_kind kind);
/* A rounded size for log messages, such as "37 kB". */
struct peer_size_text {
    char text[16];
};
struct peer_size_text peer_size_text(uint64_t bytes);

/* ---- sending a snapshot ---- */

struct peer_snapshot_out;

/* Calls callbacks.snapshot_sent for transfers that have ended, and frees them.
 */
void peer_snapshot_out_reap(struct peers *peers);
void peer_snapshot_out_cancel(struct peers *peers, uint64_t id);
/* Ends all transfers because the struct peers is being freed. */
void peer_snapshot_out_orphan(struct peers *peers);

/* ---- receiving a snapshot ---- */

struct peer_snapshot_in;

/* Header field by which a cofre node announces that the snapshot's SHA-256
 * follows the snapshot. etcd stores these bytes as part of the file, which the
 * format allows. */
#define PEER_HASH_FIELD "X-Cofre-Image-Hash"
#define PEER_HASH_SHA256 "sha256"

struct peer_snapshot_in *peer_snapshot_in_new(struct peers *peers,
                                              struct peer_server *server,
                                              struct conn *conn,
                                              uint64_t sender, bool has_hash);
/* Handle a part of the body, and its end. Both may send a response. */
void peer_snapshot_in_body(struct peer_snapshot_in *s, struct slice bytes);
void peer_snapshot_in_end(struct peer_snapshot_in *s);
/* True when reading is paused because the disk is slower than the network. */
bool peer_snapshot_in_is_full(const struct peer_snapshot_in *s);
/* Ends the reception. Without a preceding hand-over, the file is removed. */
void peer_snapshot_in_drop(struct peer_snapshot_in *s);
/* Removes temporary files of an earlier process. */
void peer_snapshot_in_sweep(const char *dir);

/* ---- accepted connections ---- */

void peer_server_answer(struct peer_server *s, int status,
                        const char *content_type, struct slice body);
/* Sends a response with one line of text; `then_close`: then closes the
 * connection. */
void peer_server_text(struct peer_server *s, int status, const char *text,
                      bool then_close);
/* Sends the response head of a stream. From then on, `o` produces the output.
 */
void peer_server_stream(struct peer_server *s, struct peer_outstream *o);
/* The connection no longer refers to the struct peer_snapshot_in. */
void peer_server_forget_snapshot(struct peer_server *s);
/* Makes the current request wait for peer_answer(). */
struct peer_request *peer_server_defer_answer(struct peer_server *s);
void peer_server_tick(struct peer_server *s, uint64_t now_ms);
void peer_server_close(struct peer_server *s);
/* Closes the connection because the struct peers is being freed. */
void peer_server_orphan(struct peer_server *s);
struct peer_server *peer_server_of(struct list *link);

/* ---- all peers ---- */

struct peers {
    struct loop *loop;
    struct peer_config config; /* with copies of the strings */
    char cluster_text[17];
    struct list list;
    struct list retired; /* removed peers, freed by `later` */
    struct list servers;
    struct list snapshots_out;
    uint32_t server_count;
    uint32_t snapshots_in;
    size_t body_bytes; /* in request bodies of all connections */
    struct timer *tick;
    struct timer *later; /* see peers_later() */
    struct rng rng;
    uint64_t refused_messages; /* received messages that Raft must not get */
};

struct peer *peers_find(struct peers *peers, uint64_t id);
/* Adds a sender that is not in this member's list of members, so that Raft's
 * responses can be sent to it by POST, or updates its address. `urls` is
 * comma-separated. */
void peers_add_remote(struct peers *peers, uint64_t id, const char *urls);
/* Schedules work that must not run inside the current call: freeing removed
 * peers, and reporting lost messages and ended snapshots. */
void peers_later(struct peers *peers);
/* Passes a received message to callbacks.message; takes over its contents.
 * False: it is invalid and was dropped. */
bool peers_take(struct peers *peers, struct raft_message *m);
/* Appends the X- fields that identify this member. */
void peers_put_identity(const struct peers *peers, struct buf *out);
/* Appends PEER_HISTORY_FIELD, which is a part of the identity. */
void peers_put_history(const struct peers *peers, struct buf *out);
/* Compares that field of a request or response of member `from`. */
enum peer_history peers_compare_history(const struct peers *peers,
                                        uint64_t from, const struct http1 *http,
                                        bool is_accepted);
/* Appends PEER_FOLLOWS_FIELD. */
void peers_put_followed(const struct peers *peers, struct buf *out);
/* Passes the versions in the head of a request or response to `met`. */
void peers_note_versions(const struct peers *peers, uint64_t from,
                         const struct http1 *http);

#endif
