/* Private header of witness/: the storage, and the format of the state. */
#ifndef WITNESS_INTERNAL_H
#define WITNESS_INTERNAL_H

#include "base/buf.h"
#include "witness.h"

/* Name of a version of the stored bytes, such as a number or an ETag. Empty:
 * nothing is stored. */
struct witness_version {
    char text[128];
};

struct witness_storage;

struct witness_storage_done {
    /* 0; ERR_IO: `why` is the reason. `bytes` is empty if nothing is stored. */
    void (*read)(void *ctx, int err, struct slice bytes,
                 const struct witness_version *version, const char *why);
    /* 0; ERR_EXISTS: another version has been stored in the meantime; ERR_IO:
     * the replacement may or may not have taken effect. */
    void (*replaced)(void *ctx, int err, const char *why);
    void *ctx;
};

/* A storage executes one operation at a time and reports its end by one of the
 * functions above, never from within read() or replace(). */
struct witness_storage {
    void (*read)(struct witness_storage *s);
    /* Stores `bytes` if `seen` is still the newest version. This comparison and
     * the replacement are atomic. `verifies`: the storage also proves that it
     * rejects an outdated version, and reports ERR_UNSUPPORTED if it does
     * not. */
    void (*replace)(struct witness_storage *s,
                    const struct witness_version *seen, struct slice bytes,
                    bool verifies);
    /* No callback follows. */
    void (*close)(struct witness_storage *s);
    char *key_name; /* if the storage is a key of a cluster; otherwise NULL */
};

/* storage.c: chooses the kind of storage by the form of `place`. */
int witness_storage_open(struct loop *loop, const char *place,
                         const struct witness_storage_done *done,
                         struct witness_storage **ret_storage, char **ret_why);
/* directory.c */
int witness_directory_open(struct loop *loop, const char *path,
                           const struct witness_storage_done *done,
                           struct witness_storage **ret_storage,
                           char **ret_why);

/* s3.c: an object; `url` is s3://BUCKET/NAME */
int witness_s3_open(struct loop *loop, const char *url,
                    const struct witness_storage_done *done,
                    struct witness_storage **ret_storage, char **ret_why);
/* key.c: a key of another cofre or etcd; `url` is http[s]://HOST:PORT/KEY */
int witness_key_open(struct loop *loop, const char *url,
                     const struct witness_storage_done *done,
                     struct witness_storage **ret_storage, char **ret_why);

/* state.c: the stored bytes, a JSON object. ERR_CORRUPT. */
void witness_state_encode(const struct raft_witness_state *s, struct buf *out);
int witness_state_decode(struct slice bytes, struct raft_witness_state *ret);

#endif
