/*
 * Compression and encryption of stored files: first zstd, as one frame, then
 * age. `age -d | zstd -d` therefore gives the original. Decoding recognizes
 * both by their first bytes, and gzip too. Memory does not depend on the size
 * of a file.
 */
#ifndef CLIENT_BACKUP_CODEC_H
#define CLIENT_BACKUP_CODEC_H

#include <pthread.h>
#include <stdatomic.h>

#include "age.h"

struct codec {
    bool compresses;
    const struct age_keys *recipients; /* NULL: no encryption */
};

/* A thread that encodes a pipe or a file while another thread writes it. */
struct codec_thread {
    struct codec codec;
    int in_fd, out_fd;
    atomic_bool is_input_complete;
    int number; /* errno of a failed read or write; 0: none */
    pthread_t thread;
};
/* Starts the thread, and takes over `in_fd`, even after an error. That is
 * closed as soon as the thread fails, so the writer of a pipe must block
 * SIGPIPE. Returns 0 or an errno. */
int codec_thread_start(struct codec_thread *t, const struct codec *c, int in_fd,
                       int out_fd);
/* To be called when all input is written, and a pipe closed. Waits for the
 * thread. Returns 0 or an errno. */
int codec_thread_end(struct codec_thread *t);

/* Appends the encrypted bytes to `out`. ERR_TOO_LARGE. */
int codec_encrypt(const struct age_keys *recipients, struct slice plain,
                  struct buf *out);

/* Whether an open file is compressed or encrypted. */
bool codec_is_encoded(int fd);
/* formats_describe() for an open file that is plain, or has been decoded. */
const char *codec_describe_foreign(int fd);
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
