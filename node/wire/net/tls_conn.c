/* Sends and receives a connection's bytes through its TLS session. */
#include <errno.h>
#include <openssl/err.h>
#include <pthread.h>
#include <sys/socket.h>

#include "base/err.h"
#include "net/tls.h"

/* ---- between the session and the socket ---- */

/* The BIO's write function. OpenSSL's own lets SIGPIPE terminate the process
 * when the peer has closed. And after a failed write a session cannot be read
 * any more, although bytes that the peer sent before it closed are still in the
 * socket. So the error is kept here, and the session sees a successful write.
 */
static int tls_conn_bio_write(BIO *b, const char *data, int size)
{
    int fd = (int)(intptr_t)BIO_get_data(b);
    errno = 0;
    int n = (int)send(fd, data, (size_t)size, MSG_NOSIGNAL);
    BIO_clear_retry_flags(b);
    if (n <= 0 && BIO_sock_should_retry(n)) {
        BIO_set_retry_write(b);
    } else if (n < 0) {
        BIO_set_app_data(b, (void *)(intptr_t)errno);
        n = size;
    }
    return n;
}

/* The BIO has no buffer, so a flush succeeds. It supports no other command. */
static long tls_conn_bio_control(BIO *b, int command, long number, void *data)
{
    return command == BIO_CTRL_FLUSH;
}

/* ---- between the connection and the session ---- */

/* Stores the reason of a failure after the handshake. With TLS 1.3 a client
 * completes the handshake before the server has checked the client's
 * certificate. */
static void tls_conn_store_reason(SSL *ssl, int result)
{
    struct buf why = BUF_INIT(512);
    tls_reason(SSL_get_error(ssl, result), &why);
    tls_store_reason(buf_text(&why));
    buf_release(&why);
}

/* Converts the result of a failed SSL call to that of struct conn_ops. */
static ssize_t tls_conn_result(SSL *ssl, int result)
{
    switch (SSL_get_error(ssl, result)) {
    case SSL_ERROR_WANT_READ:
    case SSL_ERROR_WANT_WRITE:
        return ERR_AGAIN;
    case SSL_ERROR_ZERO_RETURN:
        return 0;
    case SSL_ERROR_SYSCALL:
        return errno ? net_error(errno) : 0;
    default:
        tls_conn_store_reason(ssl, result);
        return ERR_TLS;
    }
}

/* Reads only while there is room for a whole record: the poll does not report
 * bytes that are left inside the session. Reading ahead saves two of three
 * system calls, but may leave another record's worth of bytes there. */
static ssize_t tls_recv(struct conn *c, void *data, size_t size, bool peek)
{
    SSL *ssl = c->ops_ctx;
    size_t got = 0;
    while (size - got >= TLS_RECORD_BYTES) {
        bool reads_ahead = size - got >= 3 * TLS_RECORD_BYTES;
        SSL_set_read_ahead(ssl, reads_ahead);
        ERR_clear_error();
        int n = SSL_read(ssl, (uint8_t *)data + got, (int)(size - got));
        if (n <= 0) {
            ssize_t why = tls_conn_result(ssl, n);
            c->has_end = got && why != ERR_AGAIN;
            c->end = (int)why;
            return got ? (ssize_t)got : why;
        }
        got += (size_t)n;
        /* The socket is most likely empty. If not, the poll reports it. */
        if (reads_ahead && n < TLS_RECORD_BYTES && !SSL_has_pending(ssl)) {
            break;
        }
    }
    return (ssize_t)got;
}

static ssize_t tls_send(struct conn *c, const void *data, size_t size)
{
    SSL *ssl = c->ops_ctx;
    size_t sent = 0;
    while (sent < size) {
        ERR_clear_error();
        size_t rest = size - sent;
        int n = SSL_write(ssl, (const uint8_t *)data + sent,
                          rest < INT32_MAX ? (int)rest : INT32_MAX);
        if (n <= 0) {
            ssize_t why = tls_conn_result(ssl, n);
            return sent ? (ssize_t)sent : why ? why : ERR_TLS;
        }
        sent += (size_t)n;
    }
    /* 0, or the errno of a write */
    int number = (int)(intptr_t)BIO_get_app_data(SSL_get_wbio(ssl));
    if (number) {
        return net_error(number);
    }
    return (ssize_t)sent;
}

static int tls_shut(struct conn *c)
{
    ERR_clear_error();
    int n = SSL_shutdown(c->ops_ctx);
    if (n < 0 && SSL_get_error(c->ops_ctx, n) == SSL_ERROR_WANT_WRITE) {
        return ERR_AGAIN;
    }
    shutdown(c->fd, SHUT_WR);
    return 0;
}

static void tls_free(struct conn *c)
{
    SSL_free(c->ops_ctx);
}

static BIO_METHOD *method;

static void tls_conn_make_method(void)
{
    method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "socket without SIGPIPE");
    BIO_meth_set_write(method, tls_conn_bio_write);
    BIO_meth_set_ctrl(method, tls_conn_bio_control);
}

void tls_use_socket(SSL *ssl, int fd)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, tls_conn_make_method);
    BIO *in = BIO_new(BIO_s_socket()), *out = BIO_new(method);
    BIO_set_fd(in, fd, BIO_NOCLOSE);
    BIO_set_data(out, (void *)(intptr_t)fd);
    BIO_set_init(out, 1);
    SSL_set_bio(ssl, in, out);
}

void tls_conn_use(struct conn *c, SSL *ssl)
{
    static const struct conn_ops ops = {tls_recv, tls_send, tls_shut, tls_free};
    c->ops = &ops;
    c->ops_ctx = ssl;
    tls_revocation_watch(c);
}

bool conn_is_tls(const struct conn *c)
{
    return c->ops_ctx != NULL;
}

bool conn_has_h2(const struct conn *c)
{
    const unsigned char *name = NULL;
    unsigned size = 0;
    SSL_get0_alpn_selected(c->ops_ctx, &name, &size);
    return size == 2 && memcmp(name, "h2", 2) == 0;
}
