/* The files of a repository that have the records of changes.h. */
#include <stdlib.h>

#include "base/err.h"
#include "base/mem.h"
#include "grpc/grpc.h"
#include "repository.h"

static int repository_store_packed(struct repository *d, const char *name,
                                   struct slice bytes, uint64_t *ret_size,
                                   struct buf *why)
{
    struct buf encrypted = BUF_INIT(SIZE_MAX);
    if (repository_encrypts(d)) {
        codec_encrypt(d->recipients, bytes, &encrypted);
        bytes = buf_slice(&encrypted);
    }
    *ret_size = bytes.size;
    int err = repository_store_bytes(d, name, bytes, why);
    buf_release(&encrypted);
    return err;
}

int repository_store_changes(struct repository *d, struct slice bytes,
                             struct change_file *p, struct buf *why)
{
    p->is_encrypted = repository_encrypts(d);
    changes_make_name(p);
    return repository_store_packed(d, p->name, bytes, &p->size, why);
}

int repository_fetch_changes(struct repository *d, const char *name,
                             struct buf *plain, struct buf *why)
{
    char *stored = NULL;
    size_t size = 0;
    const char *reason = "too large";
    FILE *into = open_memstream(&stored, &size);
    if (!into) {
        buf_printf(why, "out of memory");
        return ERR_IO;
    }
    int err = d->driver->get(d->ctx, name, into, why);
    fclose(into);
    char *path = mem_printf("%s/%s", d->text, name);
    struct buf decrypted = BUF_INIT(SIZE_MAX);
    struct slice packed = slice_of(stored, size);
    if (!err && strstr(name, ".age")) {
        err = codec_decrypt(d->identities, path, packed, &decrypted, why);
        packed = buf_slice(&decrypted);
    }
    if (!err && grpc_gzip_unpack(packed, plain, &reason) != 0) {
        buf_printf(why, "%s is damaged: %s", path, reason);
        err = ERR_CORRUPT;
    }
    buf_release(&decrypted);
    free(path);
    free(stored);
    return err;
}

int repository_remove_changes(struct repository *d, const char *name,
                              struct buf *why)
{
    return d->driver->remove(d->ctx, name, why);
}

/* ---- the observation of a backup ---- */

int repository_store_observation(struct repository *d, const char *name,
                                 const struct observation *o, struct buf *why)
{
    struct buf plain = BUF_INIT(CHANGES_PLAIN_MAX);
    struct buf packed = BUF_INIT(SIZE_MAX);
    char *file = mem_printf("%s" REPOSITORY_OBSERVATION_END, name);
    uint64_t size;
    changes_begin(&plain);
    changes_add_observation(&plain, o);
    grpc_gzip_pack((struct slice[]){buf_slice(&plain)}, 1, &packed);
    int err = repository_store_packed(d, file, buf_slice(&packed), &size, why);
    free(file);
    buf_release(&plain);
    buf_release(&packed);
    return err;
}

int repository_fetch_observation(struct repository *d, const char *name,
                                 struct observation *ret, struct buf *why)
{
    struct buf plain = BUF_INIT(CHANGES_PLAIN_MAX);
    struct changes_record r;
    char *file = mem_printf("%s" REPOSITORY_OBSERVATION_END, name);
    int err = repository_fetch_changes(d, file, &plain, why);
    struct slice rest = buf_slice(&plain);
    if (!err &&
        (changes_next(&rest, &r) != 0 || r.kind != CHANGES_OBSERVATION ||
         observation_decode(r.change.kv, ret) != 0)) {
        buf_printf(why, "%s/%s is damaged", d->text, file);
        err = ERR_CORRUPT;
    }
    free(file);
    buf_release(&plain);
    return err;
}
