/*
 * Receives a store snapshot into a file in the snapshot directory. The request
 * body consists of the MSG_SNAP, the snapshot and, if the sender runs cofre,
 * its hash. The bulk threads write the file. While a job is writing, received
 * bytes are collected up to a limit; then reading pauses.
 *
 *   head -> body (open, write, write ...) -> hash -> callbacks.snapshot
 *
 * The file is removed after an error, or if the connection closes early.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/endian.h"
#include "base/err.h"
#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/pace.h"
#include "base/text.h"
#include "peer/internal.h"

#define TMP_PREFIX "tmp-snapshot-"

struct peer_snapshot_in {
    /* These three are NULL after peer_snapshot_in_drop(). */
    struct peers *peers;
    struct peer_server *server;
    struct conn *conn;
    struct loop *loop;
    uint64_t sender;
    bool is_counted; /* in the sender's snapshots.under_way */
    struct buf head; /* length of the message, message */
    struct raft_message message;
    bool has_message;    /* `message` is complete */
    struct buf received; /* received bytes for the next job */
    bool is_paused;      /* the connection is not read */
    bool is_ended;       /* the body has been received completely */
    bool is_failed;      /* an error response has been sent */
    bool is_job_running;
    uint64_t snapshot_bytes; /* received so far, with the hash */
    uint64_t started_ns;
    /* Used only by the bulk thread while is_job_running: */
    struct buf writing; /* bytes to write */
    char *path;
    int fd; /* -1: not open */
    struct pace pace;
    bool is_last;  /* `writing` ends the body */
    bool is_whole; /* the file is complete and its hash correct */
    int job_errno;
    struct snapshot_hash *hash; /* NULL: the sender does not send a hash */
    /* The last bytes received, which are the hash if the body ends here. */
    uint8_t tail[SNAPSHOT_HASH_SIZE];
    size_t tail_size;
};

/* ---- on a bulk thread ---- */

static int peer_snapshot_in_write(struct peer_snapshot_in *s,
                                  struct slice bytes)
{
    if (s->hash) {
        snapshot_hash_add(s->hash, bytes);
    }
    return pace_write(&s->pace, s->fd, bytes) == 0 ? 0 : errno;
}

/* Writes all bytes received so far except the last 32, which may be the hash.
 */
static int write_all_but_tail(struct peer_snapshot_in *s, struct slice bytes)
{
    size_t all = s->tail_size + bytes.size;
    size_t surplus = all > SNAPSHOT_HASH_SIZE ? all - SNAPSHOT_HASH_SIZE : 0;
    size_t old = surplus < s->tail_size ? surplus : s->tail_size;
    int err = peer_snapshot_in_write(s, slice_of(s->tail, old));
    if (err == 0) {
        err = peer_snapshot_in_write(s, slice_of(bytes.data, surplus - old));
    }
    memmove(s->tail, s->tail + old, s->tail_size - old);
    s->tail_size -= old;
    for (size_t i = surplus - old; i < bytes.size; i++) {
        s->tail[s->tail_size++] = bytes.data[i];
    }
    return err;
}

static int peer_snapshot_in_check_hash(struct peer_snapshot_in *s)
{
    uint8_t hash[SNAPSHOT_HASH_SIZE];
    snapshot_hash_end(s->hash, hash);
    return s->tail_size == sizeof hash &&
                   memcmp(hash, s->tail, sizeof hash) == 0
               ? 0
               : EBADMSG;
}

static int write_received(struct peer_snapshot_in *s)
{
    int err = s->hash ? write_all_but_tail(s, buf_slice(&s->writing))
                      : peer_snapshot_in_write(s, buf_slice(&s->writing));
    return err == 0 && s->is_last && s->hash ? peer_snapshot_in_check_hash(s)
                                             : err;
}

/* The store takes the space that the snapshot frees while it is installed.
 * Any host that knows the cluster's ID can send a snapshot, of any length. */
static int check_room(struct peer_snapshot_in *s)
{
    if (file_has_room(s->path, s->writing.size)) {
        return 0;
    }
    return errno ? errno : ENOSPC;
}

static void write_job(void *ctx)
{
    struct peer_snapshot_in *s = ctx;
    if (s->fd < 0) {
        s->fd = mkostemp(s->path, O_CLOEXEC);
    }
    s->job_errno = s->fd < 0 ? errno : check_room(s);
    if (s->job_errno == 0) {
        s->job_errno = write_received(s);
    }
    if (s->job_errno == 0 && s->is_last) {
        /* The file needs no sync, since the store created from it is synced. */
        s->is_whole = true;
    }
    s->writing.size = 0;
}

static void remove_job(void *ctx)
{
    struct peer_snapshot_in *s = ctx;
    if (s->fd >= 0) {
        close(s->fd);
        unlink(s->path);
    }
}

static void on_removed(void *ctx)
{
    struct peer_snapshot_in *s = ctx;
    raft_message_release(&s->message);
    buf_release(&s->head);
    buf_release(&s->received);
    buf_release(&s->writing);
    snapshot_hash_free(s->hash);
    free(s->path);
    free(s);
}

/* Removes the file and frees `s`. No job may be running. */
static void dispose(struct peer_snapshot_in *s)
{
    if (s->fd >= 0) {
        loop_offload_bulk(s->loop, remove_job, on_removed, s);
    } else {
        on_removed(s);
    }
}

/* ---- results ---- */

static void refuse_snapshot(struct peer_snapshot_in *s, int status,
                            const char *what, const char *why)
{
    if (s->is_failed) {
        return;
    }
    s->is_failed = true;
    log_warn("rejected database snapshot",
             LOG_ID("local-member-id", s->peers->config.self),
             LOG_ID("remote-snapshot-sender-id", s->sender),
             LOG_STR("error", why ? why : what));
    char text[256];
    if (why) {
        snprintf(text, sizeof text, "%s (%s)", what, why);
    } else {
        snprintf(text, sizeof text, "%s", what);
    }
    peer_server_text(s->server, status, text, true);
}

/* Passes the complete file to callbacks.snapshot, which then owns it. */
static void hand_over_snapshot(struct peer_snapshot_in *s)
{
    struct peers *peers = s->peers;
    uint64_t bytes = s->snapshot_bytes - s->tail_size;
    close(s->fd);
    s->fd = -1;
    log_info(
        "received and saved database snapshot",
        LOG_ID("local-member-id", peers->config.self),
        LOG_ID("remote-snapshot-sender-id", s->sender),
        LOG_UINT("incoming-snapshot-index", s->message.snapshot->index),
        LOG_UINT("incoming-snapshot-size-bytes", bytes),
        LOG_STR("incoming-snapshot-size", peer_size_text(bytes).text),
        LOG_DURATION("download-took", loop_now_ns(s->loop) - s->started_ns));
    struct raft_message m = s->message;
    s->message = (struct raft_message){0};
    char *path = s->path;
    s->path = NULL;
    struct peer_request *rq = peer_server_defer_answer(s->server);
    peer_server_forget_snapshot(s->server);
    peer_snapshot_in_drop(s);
    peers->config.callbacks.snapshot(peers->config.callbacks.ctx, &m, path,
                                     bytes, rq);
    free(path);
}

/* ---- on the loop thread ---- */

static void on_written(void *ctx);

static void peer_snapshot_in_start_job(struct peer_snapshot_in *s)
{
    struct buf received = s->received;
    s->received = s->writing;
    s->writing = received;
    s->is_last = s->is_ended;
    s->is_job_running = true;
    loop_offload_bulk(s->loop, write_job, on_written, s);
}

static void pause_reading(struct peer_snapshot_in *s, bool is_paused)
{
    if (s->is_paused != is_paused) {
        s->is_paused = is_paused;
        conn_pause(s->conn, is_paused);
    }
}

static void on_written(void *ctx)
{
    struct peer_snapshot_in *s = ctx;
    s->is_job_running = false;
    if (!s->peers) {
        dispose(s);
        return;
    }
    if (s->is_failed) {
        return; /* peer_snapshot_in_drop() follows when the connection closes */
    }
    if (s->job_errno != 0) {
        refuse_snapshot(s, 500, "failed to save KV snapshot",
                        s->job_errno == EBADMSG ? "snapshot hash mismatch"
                                                : strerror(s->job_errno));
        return;
    }
    if (s->is_whole) {
        hand_over_snapshot(s);
        return;
    }
    pause_reading(s, false);
    if (s->received.size || s->is_ended) {
        peer_snapshot_in_start_job(s);
    }
}

static bool is_sound(struct peer_snapshot_in *s)
{
    const struct raft_message *m = &s->message;
    if (m->type != RAFT_MSG_SNAP) {
        refuse_snapshot(s, 400, "wrong raft message type", NULL);
        return false;
    }
    if (!m->snapshot || !m->snapshot->index) {
        refuse_snapshot(s, 400, "failed to decode raft message",
                        "the message contains no snapshot");
        return false;
    }
    const struct peer_callbacks *callbacks = &s->peers->config.callbacks;
    if (m->to != s->peers->config.self ||
        callbacks->is_removed(callbacks->ctx, m->from)) {
        refuse_snapshot(s, 500, "failed to process raft message",
                        "wrong recipient, or the sender has been removed");
        return false;
    }
    return true;
}

/* Moves bytes into the head until it has `want` bytes. False: it has fewer. */
static bool fill_head(struct peer_snapshot_in *s, size_t want,
                      struct slice *bytes)
{
    size_t missing = want > s->head.size ? want - s->head.size : 0;
    size_t n = bytes->size < missing ? bytes->size : missing;
    buf_append(&s->head, bytes->data, n);
    *bytes = slice_from(*bytes, n);
    return s->head.size >= want;
}

/* Reads the MSG_SNAP. False: it is incomplete or was rejected. */
static bool read_head(struct peer_snapshot_in *s, struct slice *bytes)
{
    if (!fill_head(s, 8, bytes)) {
        return false;
    }
    uint64_t size = get_be64(s->head.data);
    if (size > PEER_SNAPSHOT_HEAD_BYTES_MAX) {
        refuse_snapshot(s, 400, "failed to decode raft message",
                        "the message exceeds the size limit");
        return false;
    }
    if (!fill_head(s, 8 + (size_t)size, bytes)) {
        return false;
    }
    int err =
        peer_decode_message(slice_from(buf_slice(&s->head), 8), &s->message);
    if (err != 0) {
        refuse_snapshot(s, 400, "failed to decode raft message", err_text(err));
        return false;
    }
    s->has_message = true;
    buf_release(&s->head);
    if (!is_sound(s)) {
        return false;
    }
    log_info("receiving database snapshot",
             LOG_ID("local-member-id", s->peers->config.self),
             LOG_ID("remote-snapshot-sender-id", s->sender),
             LOG_UINT("incoming-snapshot-index", s->message.snapshot->index));
    return true;
}

void peer_snapshot_in_body(struct peer_snapshot_in *s, struct slice bytes)
{
    if (s->is_failed || (!s->has_message && !read_head(s, &bytes)) ||
        !bytes.size) {
        return;
    }
    struct peer *p = peers_find(s->peers, s->sender);
    s->snapshot_bytes += bytes.size;
    if (p) {
        p->received_bytes += bytes.size;
        p->snapshots.bytes = s->snapshot_bytes;
    }
    buf_append_slice(&s->received, bytes);
    if (!s->is_job_running && s->received.size >= PEER_SNAPSHOT_SLICE_BYTES) {
        peer_snapshot_in_start_job(s);
    } else if (s->received.size >= PEER_SNAPSHOT_HELD_BYTES_MAX) {
        pause_reading(s, true);
    }
}

void peer_snapshot_in_end(struct peer_snapshot_in *s)
{
    if (s->is_failed) {
        return;
    }
    if (!s->has_message) {
        refuse_snapshot(s, 400, "failed to decode raft message",
                        "unexpected EOF");
        return;
    }
    if (s->snapshot_bytes <= (s->hash ? SNAPSHOT_HASH_SIZE : 0)) {
        refuse_snapshot(s, 500, "failed to save KV snapshot",
                        "the snapshot is empty");
        return;
    }
    s->is_ended = true;
    if (!s->is_job_running) {
        peer_snapshot_in_start_job(s);
    }
}

bool peer_snapshot_in_is_full(const struct peer_snapshot_in *s)
{
    return s->is_paused;
}

static void count_end(struct peer_snapshot_in *s)
{
    struct peer *p = s->is_counted ? peers_find(s->peers, s->sender) : NULL;
    if (p == NULL || p->snapshots.under_way == 0) {
        return; /* the peer has been removed, and perhaps added again */
    }
    p->snapshots.under_way--;
    if (s->path) { /* hand_over_snapshot() was not reached */
        p->snapshots.failed++;
    } else {
        histogram_observe(&p->snapshots.times,
                          loop_now_ns(s->loop) - s->started_ns);
    }
}

void peer_snapshot_in_drop(struct peer_snapshot_in *s)
{
    count_end(s);
    s->peers->snapshots_in--;
    s->peers = NULL;
    s->server = NULL;
    s->conn = NULL;
    if (!s->is_job_running) {
        dispose(s);
    }
}

struct peer_snapshot_in *peer_snapshot_in_new(struct peers *peers,
                                              struct peer_server *server,
                                              struct conn *conn,
                                              uint64_t sender, bool has_hash)
{
    struct peer_snapshot_in *s = mem_zalloc(sizeof *s);
    s->peers = peers;
    s->server = server;
    s->conn = conn;
    s->loop = peers->loop;
    s->sender = sender;
    s->fd = -1;
    s->path = mem_printf("%s/" TMP_PREFIX "XXXXXX", peers->config.snapshot_dir);
    s->started_ns = loop_now_ns(peers->loop);
    s->hash = has_hash ? snapshot_hash_new() : NULL;
    buf_init(&s->head, 8 + PEER_SNAPSHOT_HEAD_BYTES_MAX);
    buf_init(&s->received, SIZE_MAX);
    buf_init(&s->writing, SIZE_MAX);
    peers->snapshots_in++;
    struct peer *p = peers_find(peers, sender);
    if (p) {
        p->snapshots.under_way++;
        s->is_counted = true;
    }
    return s;
}

void peer_snapshot_in_sweep(const char *dir)
{
    DIR *d = opendir(dir);
    if (!d) {
        return; /* the directory does not exist yet */
    }
    for (const struct dirent *e; (e = readdir(d));) {
        if (strncmp(e->d_name, TMP_PREFIX, strlen(TMP_PREFIX)) == 0 &&
            unlinkat(dirfd(d), e->d_name, 0) != 0) {
            log_warn("cannot remove an incomplete snapshot",
                     LOG_STR("file", e->d_name),
                     LOG_STR("error", strerror(errno)));
        }
    }
    closedir(d);
}
