/* The self-signed certificate of a node. */
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/err.h"
#include "base/file.h"
#include "base/mem.h"
#include "pki/internal.h"

enum { RENEWAL_S = 30 * 24 * 3600, WHY_MAX = 4096 };

/* Removes a certificate without a key, or the reverse, which a crash has left.
 * This happens before the new pair is written, or another crash could leave
 * parts of two pairs. */
static int pki_self_signed_remove_partial(const char *dir, const char *cert,
                                          const char *key, struct buf *why)
{
    if ((unlink(cert) != 0 && errno != ENOENT) ||
        (unlink(key) != 0 && errno != ENOENT) ||
        file_sync_directory(dir) != 0) {
        buf_printf(
            why,
            "cannot remove an incomplete certificate and key pair from %s: %s",
            dir, strerror(errno));
        return ERR_IO;
    }
    return 0;
}

/* Renews the certificate if it is self-signed and expires soon. Any other pair
 * that a user has put there is kept. */
static int pki_self_signed_renew(const char *cert, const char *key,
                                 uint32_t days, struct buf *why)
{
    struct pki_pair *p = NULL;
    struct buf ignored = BUF_INIT(WHY_MAX);
    int err = 0;
    if (pki_read_both(cert, key, &p, &ignored) == 0 && pki_is_signed_by(p, p) &&
        pki_seconds_left(p) < RENEWAL_S) {
        err = pki_renew(p, NULL, days, false, why);
        err = err ? err : pki_save(p, cert, NULL, why);
    }
    pki_free(p);
    buf_release(&ignored);
    return err;
}

int pki_self_signed(const char *dir, const char *const *hosts,
                    uint32_t host_count, uint32_t years, bool also_for_clients,
                    struct buf *why)
{
    char *cert = mem_printf("%s/cert.pem", dir);
    char *key = mem_printf("%s/key.pem", dir);
    struct pki_pair *p = NULL;
    const struct pki_request r = {
        .organisation = "etcd", /* as in etcd's self-signed certificates */
        .hosts = hosts,
        .host_count = host_count,
        .days = years > 1000 ? UINT32_MAX : years * 365,
        .uses = PKI_FOR_SERVERS | (also_for_clients ? PKI_FOR_CLIENTS : 0),
    };
    int err = 0;
    if (access(cert, F_OK) != 0 || access(key, F_OK) != 0) {
        err = pki_make(&r, NULL, &p, why);
        err = err ? err : pki_make_directory(dir, why);
        err = err ? err : pki_self_signed_remove_partial(dir, cert, key, why);
        err = err ? err : pki_save(p, cert, key, why);
    } else {
        err = pki_self_signed_renew(cert, key, r.days, why);
    }
    pki_free(p);
    free(cert);
    free(key);
    return err;
}
