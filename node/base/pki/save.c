/* Replaces files atomically, and writes keys that only their owner can read. */
#include <errno.h>
#include <fcntl.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/err.h"
#include "base/file.h"
#include "base/mem.h"
#include "pki/internal.h"

enum { KEY_MODE = 0600, CERT_MODE = 0644 };

static int pki_save_fail(struct buf *why, const char *what, const char *path)
{
    buf_printf(why, "cannot %s %s: %s", what, path, strerror(errno));
    return ERR_IO;
}

int pki_make_directory(const char *path, struct buf *why)
{
    bool is_made;
    return file_make_directory(path, &is_made) == 0
               ? 0
               : pki_save_fail(why, "create the directory", path);
}

/* Sets the owner before the mode, so that nobody else can read a key at any
 * time. */
static int pki_save_fill_file(int fd, const struct stat *old, mode_t mode,
                              BIO *content)
{
    char *data = NULL;
    long size = BIO_get_mem_data(content, &data);
    return (old->st_ino && file_set_owner(fd, old->st_uid, old->st_gid)) ||
                   fchmod(fd, mode) ||
                   file_write(fd, slice_of(data, (size_t)size)) || fsync(fd)
               ? -1
               : 0;
}

int pki_save_write_file(const char *path, BIO *content, mode_t mode,
                        struct buf *why)
{
    struct stat old = {0};
    char *real = realpath(path, NULL);
    const char *to = real ? real : path;
    char *part = mem_printf("%s.XXXXXX", to);
    int err = 0;
    if (stat(to, &old) != 0) {
        old.st_ino = 0;
    }
    int fd = mkostemp(part, O_CLOEXEC); /* O_EXCL, 0600 */
    if (fd < 0) {
        err = pki_save_fail(why, "make", path);
    } else if (pki_save_fill_file(fd, &old, mode, content) != 0 ||
               rename(part, to) != 0 || file_sync_name(to) != 0) {
        err = pki_save_fail(why, "write", path);
        unlink(part);
    }
    if (fd >= 0) {
        close(fd);
    }
    free(part);
    free(real);
    return err;
}

static void pki_save_print_certs(const struct pki_pair *p, BIO *out)
{
    if (p->cert_is_der) {
        i2d_X509_bio(out, p->cert);
        return;
    }
    PEM_write_bio_X509(out, p->cert);
    for (int i = 0; i < sk_X509_num(p->chain); i++) {
        PEM_write_bio_X509(out, sk_X509_value(p->chain, i));
    }
}

static int pki_save_write_key(const struct pki_pair *p, const char *path,
                              bool with_certs, struct buf *why)
{
    BIO *out = BIO_new(BIO_s_secmem());
    if (with_certs) {
        pki_save_print_certs(p, out);
    }
    bool is_printed =
        p->key_is_der
            ? i2d_PKCS8PrivateKey_bio(out, p->key, NULL, NULL, 0, NULL, NULL)
            : PEM_write_bio_PrivateKey(out, p->key, NULL, NULL, 0, NULL, NULL);
    int err = is_printed ? pki_save_write_file(path, out, KEY_MODE, why)
                         : pki_fail(why, path);
    BIO_free(out);
    return err;
}

int pki_save(const struct pki_pair *p, const char *cert_path,
             const char *key_path, struct buf *why)
{
    if (key_path && strcmp(key_path, cert_path) == 0) {
        return pki_save_write_key(p, key_path, true, why);
    }
    int err = key_path ? pki_save_write_key(p, key_path, false, why) : 0;
    if (err) {
        return err;
    }
    BIO *out = BIO_new(BIO_s_mem());
    pki_save_print_certs(p, out);
    err = pki_save_write_file(cert_path, out, CERT_MODE, why);
    BIO_free(out);
    return err;
}

void pki_append_certificate(const struct pki_pair *p, struct buf *out)
{
    BIO *pem = BIO_new(BIO_s_mem());
    char *text = NULL;
    PEM_write_bio_X509(pem, p->cert);
    long size = BIO_get_mem_data(pem, &text);
    buf_append(out, text, (size_t)size);
    BIO_free(pem);
}
