/* Computes and verifies the SHA-256 at the end of a snapshot file. */
#include <errno.h>
#include <fcntl.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/err.h"
#include "base/mem.h"
#include "snapshot/error.h"
#include "snapshot/snapshot.h"

enum { SECTOR_SIZE = 512, PIECE_SIZE = 64 * 1024 };

/* OpenSSL can only fail here if there is no memory left. */
static void must(int ok)
{
    if (ok != 1) {
        abort();
    }
}

struct snapshot_hash *snapshot_hash_new(void)
{
    EVP_MD_CTX *md = EVP_MD_CTX_new();
    must(md && EVP_DigestInit_ex(md, EVP_sha256(), NULL));
    return (struct snapshot_hash *)md;
}

void snapshot_hash_free(struct snapshot_hash *h)
{
    EVP_MD_CTX_free((EVP_MD_CTX *)h);
}

void snapshot_hash_add(struct snapshot_hash *h, struct slice bytes)
{
    must(EVP_DigestUpdate((EVP_MD_CTX *)h, bytes.data, bytes.size));
}

void snapshot_hash_end(struct snapshot_hash *h,
                       uint8_t ret_hash[SNAPSHOT_HASH_SIZE])
{
    must(EVP_DigestFinal_ex((EVP_MD_CTX *)h, ret_hash, NULL));
}

/* Reads `size` bytes at the file's position. */
static int read_whole(int fd, uint8_t *to, size_t size)
{
    while (size) {
        ssize_t n = read(fd, to, size);
        if (n < 0 && errno == EINTR) {
            continue;
        }
        if (n <= 0) {
            return snapshot_fail(ERR_IO, "the snapshot cannot be read");
        }
        to += n;
        size -= (size_t)n;
    }
    return 0;
}

static int digest(int fd, uint64_t size, uint8_t ret_hash[SNAPSHOT_HASH_SIZE])
{
    uint8_t *piece = mem_alloc(PIECE_SIZE);
    struct snapshot_hash *h = snapshot_hash_new();
    int err = 0;
    while (err == 0 && size) {
        size_t n = size < PIECE_SIZE ? (size_t)size : PIECE_SIZE;
        err = read_whole(fd, piece, n);
        if (err == 0) {
            snapshot_hash_add(h, slice_of(piece, n));
        }
        size -= n;
    }
    if (err == 0) {
        snapshot_hash_end(h, ret_hash);
    }
    snapshot_hash_free(h);
    free(piece);
    return err;
}

static int snapshot_hash_check(int fd, uint8_t ret_expected[SNAPSHOT_HASH_SIZE],
                               uint8_t ret_actual[SNAPSHOT_HASH_SIZE])
{
    struct stat st;
    if (fstat(fd, &st) < 0 || !S_ISREG(st.st_mode)) {
        return snapshot_fail(ERR_IO, "the snapshot is not a regular file");
    }
    /* Pages are a multiple of the sector size, so only the hash can be left. */
    if (st.st_size % SECTOR_SIZE != SNAPSHOT_HASH_SIZE) {
        return snapshot_fail(ERR_NOT_FOUND,
                             "the snapshot does not end with a hash");
    }
    uint8_t actual[SNAPSHOT_HASH_SIZE], expected[SNAPSHOT_HASH_SIZE];
    int err = digest(fd, (uint64_t)st.st_size - SNAPSHOT_HASH_SIZE, actual);
    if (err == 0) {
        err = read_whole(fd, expected, SNAPSHOT_HASH_SIZE);
    }
    if (err < 0) {
        return err;
    }
    memcpy(ret_expected, expected, SNAPSHOT_HASH_SIZE);
    memcpy(ret_actual, actual, SNAPSHOT_HASH_SIZE);
    return memcmp(expected, actual, SNAPSHOT_HASH_SIZE) == 0
               ? 0
               : snapshot_fail(ERR_CORRUPT,
                               "the snapshot does not match its hash");
}

int snapshot_check_hash(const char *path, uint8_t ret_expected[32],
                        uint8_t ret_actual[32])
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return snapshot_fail(ERR_IO, "the snapshot cannot be opened");
    }
    int err = snapshot_hash_check(fd, ret_expected, ret_actual);
    close(fd);
    return err;
}
