/*
 * TLS for connections: the configuration of a server or a client (tls.c,
 * tls_context.c), the handshake, which runs on the pool (handshake.c), checks
 * of the peer's certificate during the handshake (tls_verify.c), and the
 * transport of bytes afterwards (tls_conn.c).
 */
#ifndef NET_TLS_H
#define NET_TLS_H

#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "net/internal.h"

enum {
    TLS_RECORD_BYTES = 16384,
    TLS_HANDSHAKE_MS = 10000,
    TLS_HANDSHAKES_MAX = 1024, /* per loop, unfinished */
    /* A client that is silent for longer may be dropped. */
    TLS_SILENCE_MS = 1000,
    /* A revocation list is checked this often for open connections. */
    TLS_POLL_MS = 1000,
};

/* Makes an OpenSSL context. Every string of the configuration is set. NULL:
 * `why` names the file and the error. */
SSL_CTX *tls_context(const struct tls_config *c, struct buf *why);
int64_t tls_context_expires_s(SSL_CTX *ctx);

/* Sets the checks of the peer's certificate. Takes over the list, which may be
 * NULL. */
void tls_use_rules(SSL_CTX *ctx, const struct tls_config *config,
                   STACK_OF(X509_CRL) * revoked);

/* Whether `name` is one of the certificate's host names or IP addresses. */
bool tls_has_name(X509 *cert, const char *name);
/* Appends the subject's common name, if there is one. ERR_INVALID,
 * ERR_TOO_LARGE: it cannot be read. */
int tls_common_name(X509 *cert, struct buf *to);

/* Whether the list of `ctx` has a certificate that the session relies on. */
bool tls_has_revoked(SSL_CTX *ctx, const SSL *ssl);

/* Whether the peer's certificate must match its address. */
bool tls_checks_address(const SSL *ssl);

bool tls_is_for_members(const struct tls *t);
/* The name that the certificate of `host` must have. */
const char *tls_server_name(const struct tls *t, const char *host);

/* Makes a session with the current content of the files. Any thread. NULL:
 * `why` has the error. */
SSL *tls_session(struct tls *t, struct buf *why);

/* Whether the session was made with a revocation list. */
bool tls_session_is_revocable(const SSL *ssl);
/* Checks such a session against the current list, unless that is the version of
 * the last call. *version is 0 at first. Any thread. */
bool tls_session_is_revoked(const SSL *ssl, uint64_t now_ms, uint64_t *version);
/* Closes the connection once its peer's certificate is revoked. */
void tls_revocation_watch(struct conn *c);

struct handshake_config {
    struct loop *loop;
    int fd;
    struct tls *tls;
    const char *server_name;      /* client: host to verify; NULL: server */
    bool takes_plain;             /* server: also accepts clients without TLS */
    enum net_protocols protocols; /* server */
    uint64_t timeout_ms;
    /* Called once, on the loop: with a connection, or with NULL and the reason,
     * which is "" if the peer closed without sending anything. */
    void (*done)(void *ctx, struct conn *c, const char *why);
    void *ctx;
};

/* Starts a handshake, which owns the descriptor and frees itself. NULL: failed;
 * the caller keeps the descriptor. */
struct handshake;
struct handshake *handshake_new(const struct handshake_config *config);
/* Aborts the handshake; `done` is not called. */
void handshake_cancel(struct handshake *h);
void net_handshakes_cancel(struct loop *l); /* all of them */
/* At TLS_HANDSHAKES_MAX, a new handshake replaces that of the client that has
 * been silent for the longest time. have_room() returns false if none has been
 * silent for TLS_SILENCE_MS, or if a client has completed its handshake in this
 * time. Then the others are probably slow and not stalled, as when thousands
 * reconnect at once, and each one that is dropped would come back. */
bool net_handshakes_have_room(struct loop *l);
void net_handshakes_make_room(struct loop *l);

/* Has the session use this socket, which the caller still owns. Any thread. */
void tls_use_socket(SSL *ssl, int fd);

/* Sends and receives through the session from now on, and takes it over. */
void tls_conn_use(struct conn *c, SSL *ssl);

/* Sets what net_tls_reason() returns. */
void tls_store_reason(const char *why);

/* Appends a description of this thread's last OpenSSL error. */
void tls_reason(int result, struct buf *why);
void tls_set_reason_buffer(SSL *ssl, struct buf *why);
/* What a server's session may agree on. */
void tls_set_protocols(SSL *ssl, enum net_protocols which);
void tls_explain(SSL *ssl, X509_STORE_CTX *store, struct buf *why);
void tls_append_names(const X509 *cert, struct buf *out);

#endif
