/*
 * Trust in certificates by Go's rules: each certificate of a file is trusted,
 * even an intermediate CA or a server's own, and among CAs with the same name
 * the one is used that has signed. OpenSSL requires a chain up to the root, and
 * tries only the first CA.
 */
#ifndef BASE_TRUST_H
#define BASE_TRUST_H

#include <openssl/ssl.h>

/* Applies these rules to an OpenSSL context. */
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
