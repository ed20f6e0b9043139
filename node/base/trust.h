/*
 * Trust in certificates by Go's rules: each certificate of a file is trusted,
 * even an intermediate CA or a server's own, and a peer is accepted if any
 * chain from its certificate to a trusted one is valid. OpenSSL builds only one
 * chain, so this module searches for the chains, and has OpenSSL validate each.
 * tests/tls/chains compares the verdicts with etcd's. Any thread.
 */
#ifndef BASE_TRUST_H
#define BASE_TRUST_H

#include <openssl/ssl.h>
#include <stdbool.h>

/* Replaces X509_verify_cert(), except that it checks no host name. `is_client`:
 * the certificate must be valid for a client instead of a server. A chain is
 * invalid if `is_revoked`, which may be NULL, reports any certificate in it
 * other than a root. `store` receives the valid chain, or the error and the
 * certificate that caused it. */
bool trust_verify(X509_STORE_CTX *store, bool is_client,
                  bool (*is_revoked)(const void *ctx, X509 *cert),
                  const void *ctx);
/* Whether a revocation applies to the certificate at `depth` of a chain. A root
 * is exempt, because the peer need not send it to etcd either. */
bool trust_is_revocable(X509 *cert, int depth);
/* Has a client's context use trust_verify(). The caller must check the server's
 * name after the handshake, as libcurl does. */
void trust_like_go(SSL_CTX *ctx);

/* The file with the public CAs: $SSL_CERT_FILE, or that of the Linux
 * distribution. NULL: none. */
const char *trust_public_file(void);
/* The same under another root directory, without the variable. The returned
 * path does not include the root. */
const char *trust_public_file_below(const char *root);
/* Trusts the public CAs, and all certificates in the directories of
 * $SSL_CERT_DIR, by default those in /etc/ssl/certs and /etc/pki/tls/certs. */
void trust_public(SSL_CTX *ctx);

#endif
