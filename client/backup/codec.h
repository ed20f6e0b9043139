/*
 * Compression and encryption of stored files: first zstd, as one frame, then
 * age. `age -d | zstd -d` therefore gives the original. Decoding recognizes
 * both by their first bytes. Memory does not depend on the size of a file.
 */
#ifndef CLIENT_BACKUP_CODEC_H
#define CLIENT_BACKUP_CODEC_H

#include <pthread.h>

#include "age.h"

struct codec {
    bool compresses;
    const struct age_keys *recipients; /* NULL: no encryption */
};

/* A thread that encodes the bytes that are written to a pipe. */
struct codec_pipe {
    int fd; /* the caller writes here */
    /* Private. */
    struct codec codec;
    int read_fd, out_fd, copy_fd;
    int number; /* errno of a failed read or write; 0: none */
    pthread_t thread;
};
/* Starts the thread. It writes the encoded bytes to `out_fd`, and the original
 * ones to `copy_fd`, unless that is -1. After a failure it closes the pipe, so
 * the writer must block SIGPIPE. Returns 0 or an errno. */
int codec_pipe_start(struct codec_pipe *p, const struct codec *c, int out_fd,
                     int copy_fd);
/* Closes p->fd, and waits for the thread. Returns 0 or an errno. */
int codec_pipe_end(struct codec_pipe *p);

/* Appends the encrypted bytes to `out`. ERR_TOO_LARGE. */
int codec_encrypt(const struct age_keys *recipients, struct slice plain,
                  struct buf *out);

/* Whether an open file is compressed or encrypted. */
bool codec_is_encoded(int fd);
/* The functions below name the file as `name` in `why`. ERR_DENIED: it is
 * encrypted, and `identities` is NULL or has not its key. ERR_CORRUPT, ERR_IO,
 * ERR_NO_SPACE. After an error the caller discards the output. */
int codec_require_key(const struct age_keys *identities, const char *name,
                      struct buf *why);
int codec_decode_file(const struct age_keys *identities, const char *name,
                      int in_fd, int out_fd, struct buf *why);
int codec_decrypt(const struct age_keys *identities, const char *name,
                  struct slice bytes, struct buf *out, struct buf *why);

#endif
