/*
 * etcd's protocol between members, over HTTP/1.1, so that a peer may be an
 * etcd member. It consists of streams in both directions, single POSTs, store
 * snapshots, probes, and requests such as /members, /version and /leases.
 *
 * On the path of a Put: replica's messages -> peer_send() -> frames in an HTTP
 * chunk at the end of the pass -> the other member's callbacks.message -> its
 * replica.
 *
 * Loop thread only. Queues are bounded: a message that does not fit is dropped
 * and the peer is reported as unreachable, whereupon Raft sends it again.
 */
#ifndef PEER_PEER_H
#define PEER_PEER_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/histogram.h"
#include "base/list.h"
#include "base/version.h"
#include "net/net.h"
#include "raft/raft.h"
#include "snapshot/snapshot.h"

struct peers;
/* A peer's HTTP request that has no response yet. */
struct peer_request;

/* Header fields: the sender's member id in hexadecimal, and the identity of its
 * history, which only cofre sends. */
#define PEER_FROM_FIELD "X-Server-From"
#define PEER_HISTORY_FIELD "X-Cofre-History"
/* The etcd release whose rules a cofre node follows; empty: it knows none.
 * etcd, and cofre up to 0.5, do not send this field. */
#define PEER_FOLLOWS_FIELD "X-Cofre-Follows"
/* This path is served whatever history the sender has. */
#define PEER_HOST_PATH "/cofre/host"

enum peer_history {
    PEER_HISTORY_SAME,
    PEER_HISTORY_OTHER, /* the request gets a 412 response */
    /* A forced recovery of this member has removed the sender: 410. */
    PEER_HISTORY_LEFT_BEHIND,
};

struct peer_callbacks {
    /* Set by a host without data, which has no cluster yet; then only `request`
     * and `tls` are used besides. Called when a member of a cluster sends a
     * request for Raft, which gets a 404 response. `urls` are the member's
     * own, separated by commas; "": not known. */
    void (*called)(void *ctx, const char *urls);
    /* A message from a peer; takes over its contents. */
    void (*message)(void *ctx, struct raft_message *m);
    /* A MSG_SNAP and its store snapshot, the file `path` of snapshot_bytes,
     * which is not synced. The callee owns both, and calls peer_answer() once,
     * with 204 when Raft has accepted the snapshot. */
    void (*snapshot)(void *ctx, struct raft_message *m, const char *path,
                     uint64_t snapshot_bytes, struct peer_request *rq);
    /* Messages to this peer were lost. */
    void (*unreachable)(void *ctx, uint64_t id);
    /* peer_send_snapshot() has completed (`ok`) or failed. */
    void (*snapshot_sent)(void *ctx, uint64_t id, bool ok);
    /* A peer responded with 410: this member has been removed from the cluster.
     * `history` is that peer's PEER_HISTORY_FIELD, or "". */
    void (*removed)(void *ctx, const char *history);
    /* A peer responded with 412: it belongs to another cluster. */
    void (*other_cluster)(void *ctx, uint64_t id);
    bool (*is_removed)(void *ctx, uint64_t id);
    /* Whether entries may wait a moment for others, because no write waits for
     * this peer. NULL: they never do. */
    bool (*is_standby)(void *ctx, uint64_t id);
    /* The value of PEER_HISTORY_FIELD, borrowed. NULL: no field is sent, and
     * none is compared. */
    const char *(*history)(void *ctx);
    /* Compares it with `text` of member `from`, "" if that has sent none.
     * `is_accepted`: that member has accepted this one's stream. */
    enum peer_history (*compare_history)(void *ctx, uint64_t from,
                                         const char *text, bool is_accepted);
    /* Member `from` is about to send Raft messages, and has named these
     * versions; `followed` is NULL without PEER_FOLLOWS_FIELD. May be NULL. */
    void (*met)(void *ctx, uint64_t from, struct version server,
                const struct version *followed);
    /* The own PEER_FOLLOWS_FIELD. NULL: it is not sent. */
    struct version (*followed)(void *ctx);
    /* Bodies of GET /members and GET /version. */
    void (*members_json)(void *ctx, struct buf *out);
    void (*version_json)(void *ctx, struct buf *out);
    /* A request for any other path: POST /leases, /leases/internal,
     * /members/promote/<id>, GET /members/hashkv, /downgrade/enabled ... `body`
     * is borrowed. The callee responds now or later with peer_answer(). */
    void (*request)(void *ctx, const char *method, const char *path,
                    struct slice body, struct peer_request *rq);
    /* The TLS settings for connections to this URL. May be NULL if no URL is
     * https. */
    struct tls *(*tls)(void *ctx, const struct url *url);
    void *ctx;
};

/* Path for POST requests with Raft entries. Their body may have
 * PEER_MESSAGE_BYTES_MAX, that of other requests only PEER_BODY_BYTES_MAX. */
#define PEER_ENTRIES_PATH "/cofre/entries"

struct peer_config {
    struct loop *loop;
    uint64_t self;
    uint64_t cluster_id;
    const char *own_urls;     /* comma-separated, for X-PeerURLs */
    const char *snapshot_dir; /* for temporary files of received snapshots */
    uint64_t election_timeout_ms;
    uint64_t read_timeout_ms;  /* 5000 */
    uint64_t write_timeout_ms; /* 5000 */
    bool dials_plaintext;      /* connects to https URLs without TLS */
    struct peer_callbacks callbacks;
};

struct peer_stats {
    uint64_t id;
    bool active;              /* see peer_is_active() */
    uint64_t active_since_ms; /* loop time; 0: not active */
    uint64_t sent_bytes, received_bytes;
    uint64_t sent_failures;
    uint64_t lost_count;          /* number of times it became inactive */
    uint32_t snapshots_under_way; /* snapshots being received from this peer */
    uint64_t snapshot_bytes;      /* bytes received of the newest snapshot */
    uint64_t snapshots_failed;
    struct histogram *snapshots; /* durations of completed receptions */
    uint64_t rtt_ns;       /* round-trip time of the last probe; 0: none */
    struct histogram *rtt; /* all round-trip times; freed with the peer */
};

struct peers *peers_new(const struct peer_config *config);
/* Closes all connections immediately; callbacks of pending requests are not
 * called. */
void peers_free(struct peers *peers);
/* Takes over a connection that a peer listener has accepted. */
void peers_accept(struct peers *peers, struct conn *c);
/* Adds a peer or changes its URLs, and starts to connect to it. */
void peers_put(struct peers *peers, uint64_t id, char *const *urls,
               uint32_t url_count);
void peers_remove(struct peers *peers, uint64_t id);

/* Sends messages and takes over their contents. Messages to unknown ids are
 * dropped. A MSG_SNAP goes through peer_send_snapshot() instead. */
void peer_send(struct peers *peers, struct raft_message *messages,
               uint32_t count);
/* Sends a MSG_SNAP and its store snapshot with POST /raft/snapshot. Takes over
 * the contents of `m`. The bulk threads read the snapshot from `source`, in
 * bounded memory. `closed` is called on the loop thread when the source is no
 * longer used, before or after callbacks.snapshot_sent. */
void peer_send_snapshot(struct peers *peers, struct raft_message *m,
                        const struct snapshot_source *source,
                        uint64_t snapshot_bytes, void (*closed)(void *ctx),
                        void *ctx);

/* Sends the response to a request and frees `rq`. content_type may be NULL.
 * Must be called once for every request, even if the struct peers has been
 * freed in the meantime. */
void peer_answer(struct peer_request *rq, int status, const char *content_type,
                 struct slice body);

static inline void peer_answer_text(struct peer_request *rq, int status,
                                    const char *text)
{
    peer_answer(rq, status, "text/plain; charset=utf-8", slice_str(text));
}

/* The request's Authorization field, "" when absent; borrowed. */
const char *peer_request_authorization(const struct peer_request *rq);

/* Sets the address from which this process connects to peers; see
 * net_dial_from(). Call it before the first connection. */
void peer_set_source(struct net_address source);

/* A pool keeps connections open for a few seconds after their requests. It must
 * outlive these requests. */
struct peer_pool {
    struct list idle;
};
void peer_pool_init(struct peer_pool *pool);
/* Closes the idle connections. */
void peer_pool_close(struct peer_pool *pool);

/* Sends one HTTP/1.1 request to a peer URL. If `pool` is NULL, the request has
 * a connection of its own. `tls` is ignored unless the URL is https. `done` is
 * called once, never from inside this function. Its `status` is 0 when there
 * was no response, and `err` is the reason; `cluster_id` is the response's
 * X-Etcd-Cluster-ID, "" when absent. Connecting, the TLS handshake and the
 * response each have `timeout_ms`, because each takes a round trip. */
struct peer_exchange;
typedef void peer_fetch_done(void *ctx, int err, int status,
                             const char *cluster_id, struct slice body);
struct peer_exchange *peer_fetch(struct loop *l, struct peer_pool *pool,
                                 const struct url *url, struct tls *tls,
                                 const char *method, const char *path,
                                 const char *content_type, struct slice body,
                                 uint64_t timeout_ms, peer_fetch_done *done,
                                 void *ctx);
void peer_fetch_cancel(struct peer_exchange *x);
/* What the response to a request that every member serves, such as GET
 * /members, shows to be wrong with the URL; NULL: nothing. */
const char *peer_explain_response(int status, struct slice body);
/* Adds a header field, such as the Authorization of a forwarded request. Must
 * be called before the loop runs again. ERR_INVALID: name or value contain
 * forbidden characters, or the head would be too large. */
int peer_fetch_field(struct peer_exchange *x, const char *name,
                     const char *value);

/* True while a stream from this peer is attached, or when the newest connection
 * to or from it succeeded. */
bool peer_is_active(struct peers *peers, uint64_t id);
/* The URL of a stream from this peer, or else the one that is being tried.
 * Borrowed; NULL: the peer is unknown, or has no valid URL. */
const struct url *peer_url_in_use(struct peers *peers, uint64_t id);

/* Writes the stats of at most `capacity` peers and returns the number of peers.
 */
uint32_t peer_get_stats(const struct peers *peers, struct peer_stats *ret,
                        uint32_t capacity);

/* Encode and decode raftpb.Message. The encoding is identical to etcd's;
 * decoding accepts everything that Go's decoder accepts. ERR_PROTOCOL:
 * malformed; ERR_TOO_LARGE: it exceeds a limit of codec.h. */
void peer_encode_message(const struct raft_message *m, struct buf *out);
int peer_decode_message(struct slice bytes, struct raft_message *ret);

#endif
