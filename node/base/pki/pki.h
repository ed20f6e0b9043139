/*
 * Certificates and private keys in files: makes, signs, renews and reads them,
 * in all common formats. For the command line and for a node that makes its own
 * certificate; connections are encrypted by `net`. Any thread; every call may
 * block on the disk.
 *
 * A function that fails appends one line to `why`, which names the file and a
 * remedy.
 */
#ifndef PKI_PKI_H
#define PKI_PKI_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"

/* Makes DIR/cert.pem, self-signed, and DIR/key.pem. `hosts` are names or
 * addresses without ports. An existing pair is kept; if it expires within a
 * month, its certificate is renewed. Only one process may do this in a
 * directory at a time. ERR_INVALID (a host, the years), ERR_IO. */
int pki_self_signed(const char *dir, const char *const *hosts,
                    uint32_t host_count, uint32_t years, bool also_for_clients,
                    struct buf *why);

/* Whether `cert_file` has a certificate that is in `ca_file`, or is signed by
 * one there. False if a path is empty or unreadable. */
bool pki_file_is_signed_by(const char *cert_file, const char *ca_file);

/* A node's TLS settings; "": not set. */
struct pki_member {
    const char *cert_file, *key_file, *ca_file;
    const char *peer_cert_file, *peer_key_file, *peer_ca_file;
    bool auto_tls, member_cert_auth;
};
struct pki_client {
    const char *cert_file, *key_file; /* "": none */
    const char *ca_file;              /* "": the system's CAs */
    bool skips_verify;
};
/* How a node, and the tools on its host, connect to the client ports of their
 * cluster, whose members are assumed to have the same settings. */
struct pki_client pki_member_as_client(const struct pki_member *m);

enum pki_use {
    PKI_FOR_SERVERS = 1,
    PKI_FOR_CLIENTS = 2,
    PKI_FOR_SIGNING = 4, /* for a CA */
};

struct pki_request {
    const char *common_name; /* NULL or "": none */
    const char *organisation;
    const char *const *hosts; /* names and addresses */
    uint32_t host_count;
    uint32_t days;
    unsigned uses;              /* PKI_FOR_* */
    const struct pki_pair *key; /* NULL: a new one */
};

/* A certificate, the further certificates in its file, and its key; each may be
 * missing. */
struct pki_pair;
void pki_free(struct pki_pair *p); /* NULL is fine */

/* Makes a new key (EC P-256) and a certificate for it. `signer`: a CA with its
 * key; NULL: self-signed. The certificate expires no later than its CA.
 * ERR_INVALID. */
int pki_make(const struct pki_request *r, const struct pki_pair *signer,
             struct pki_pair **ret_pair, struct buf *why);

/* Checks that someone who trusts `ca` accepts the certificate for PKI_FOR_*
 * `uses`, which the CA's constraints may prevent. ERR_INVALID. */
int pki_check_issued(const struct pki_pair *p, const struct pki_pair *ca,
                     unsigned uses, struct buf *why);

/* Renews a certificate: with a new validity period and a new serial number,
 * which only a CA that keeps its key also keeps. The rest of its content stays.
 * `signer`: the CA that signed it before, as above. `new_key`: also makes a new
 * key, of the same type. ERR_INVALID. */
int pki_renew(struct pki_pair *p, const struct pki_pair *signer, uint32_t days,
              bool new_key, struct buf *why);

/* Adds the certificates in a file, except CAs, to a revocation list in DER
 * format, which is created if necessary. `cert_path` may be NULL. ERR_INVALID,
 * ERR_IO. */
int pki_revoke(const char *crl_path, const char *cert_path,
               const struct pki_pair *ca, struct buf *why);
/* ERR_INVALID. */
int pki_is_revoked(const char *crl_path, const struct pki_pair *p, bool *ret,
                   struct buf *why);

/* Reads a file with certificates, a key or both: PEM or DER, with text around
 * the blocks, Windows line ends, and a chain in any order. ERR_INVALID. */
int pki_read(const char *path, struct pki_pair **ret_pair, struct buf *why);
/* Reads a certificate and its key, which may be in the same file. ERR_INVALID:
 * also if the key belongs to another certificate. */
int pki_read_both(const char *cert_path, const char *key_path,
                  struct pki_pair **ret_pair, struct buf *why);

/* Writes the certificates, and the key if `key_path` is not NULL; both paths
 * may be equal. Each file is replaced atomically and keeps its owner, and only
 * the owner can read a key. ERR_IO. */
int pki_save(const struct pki_pair *p, const char *cert_path,
             const char *key_path, struct buf *why);
/* Appends the certificate in PEM format, without its chain. */
void pki_append_certificate(const struct pki_pair *p, struct buf *out);
/* Creates a directory and its missing parents, for the owner alone. ERR_IO. */
int pki_make_directory(const char *path, struct buf *why);

bool pki_has_cert(const struct pki_pair *p);
bool pki_has_key(const struct pki_pair *p);
bool pki_is_ca(const struct pki_pair *p);
bool pki_has_hosts(const struct pki_pair *p);
/* Whether the key of `key` belongs to the certificate of `cert`. */
bool pki_is_key_of(const struct pki_pair *key, const struct pki_pair *cert);
/* Whether `p` was signed by `ca`; with p == ca, whether it is self-signed. */
bool pki_is_signed_by(const struct pki_pair *p, const struct pki_pair *ca);
/* Whether the authority key identifier of `p` matches `ca`: its key and its
 * serial number. */
bool pki_names_ca(const struct pki_pair *p, const struct pki_pair *ca);
/* Seconds until the certificate expires; negative after that. */
int64_t pki_seconds_left(const struct pki_pair *p);

/* Describes a certificate for users, with a line for each property; each line
 * begins with two blanks. */
void pki_describe(const struct pki_pair *p, struct buf *out);
/* "localhost, 127.0.0.1" */
void pki_describe_names(const struct pki_pair *p, struct buf *out);
/* Only the host names and IP addresses, each followed by a line break. */
void pki_list_hosts(const struct pki_pair *p, struct buf *out);
/* "2027-12-18 18:24 UTC" */
void pki_describe_end(const struct pki_pair *p, struct buf *out);
/* "EC P-256", "RSA, 2048 bits" */
void pki_describe_key(const struct pki_pair *p, struct buf *out);

#endif
