/*
 * Encodes and decodes the frames in the body of etcd's streams. Pure. Integers
 * are big-endian.
 *
 *   message:  u64 length, raftpb.Message. Link heartbeat: a MSG_HEARTBEAT
 *             without from and to.
 *   msgapp:   0                                  link heartbeat
 *             1, u64 n, n x (u64 length, Entry), u64 commit
 *                                                a MSG_APP that continues
 *                                                the previous one
 *             2, u64 length, Message             any other MSG_APP
 *
 * Both ends of a msgapp stream store the term and last index of the previous
 * MSG_APP, which a frame of type 1 omits. Both are 0 in a new stream.
 */
#ifndef PEER_FRAME_H
#define PEER_FRAME_H

#include "base/buf.h"
#include "peer/codec.h"

enum peer_kind { PEER_MSGAPP, PEER_MESSAGE, PEER_KINDS };

struct peer_frame_writer {
    enum peer_kind kind;
    uint64_t term;
    uint64_t index;
    size_t lineage_size; /* a shorter lineage is worth a whole message */
};

/* Upper bound for the number of bytes that peer_frame_write() appends. */
size_t peer_frame_size_max(const struct raft_message *m);
void peer_frame_write(struct peer_frame_writer *w, const struct raft_message *m,
                      struct buf *out);
void peer_frame_write_heartbeat(const struct peer_frame_writer *w,
                                struct buf *out);

enum peer_frame_state {
    FRAME_TYPE, /* msgapp only */
    FRAME_LENGTH,
    FRAME_MESSAGE,
    FRAME_COUNT,
    FRAME_ENTRY_LENGTH,
    FRAME_ENTRY,
    FRAME_COMMIT,
};

struct peer_frame_reader {
    enum peer_kind kind;
    enum peer_frame_state state;
    uint64_t self;
    uint64_t from;
    uint64_t term;
    uint64_t index;
    struct bytes
        *lineage; /* of the last whole message; frames of type 1 repeat it */
    size_t need;  /* size of the item that `state` expects */
    struct buf partial;      /* first part of an item that is incomplete */
    struct raft_message app; /* MSG_APP built from a frame of type 1 */
    uint32_t app_capacity;   /* size of its array of entries */
    uint64_t app_left;       /* number of its entries that are not read yet */
    uint64_t app_bytes;      /* size of its entries that are announced so far */
    /* Called for each message; takes over its contents. A result other than 0
     * ends reading. */
    int (*message)(void *ctx, struct raft_message *m);
    void *ctx;
};

/* `from` is the sender and `self` the reader, since msgapp frames of type 1
 * contain neither. */
void peer_frame_reader_init(struct peer_frame_reader *r, enum peer_kind kind,
                            uint64_t from, uint64_t self,
                            int (*message)(void *ctx, struct raft_message *m),
                            void *ctx);
void peer_frame_reader_release(struct peer_frame_reader *r);
/* Decodes all of `bytes`, keeping an incomplete item at the end. ERR_PROTOCOL:
 * malformed; ERR_TOO_LARGE: it exceeds a limit of codec.h; or the result of
 * `message`. After an error, the stream must be closed. */
int peer_frame_read(struct peer_frame_reader *r, struct slice bytes);
/* True between two frames, where a stream may properly end. */
bool peer_frame_reader_is_idle(const struct peer_frame_reader *r);

#endif
