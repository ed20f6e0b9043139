/* Connections with or without TLS, and HTTP/1.1 requests on them. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <unistd.h>

#include "greedy.h"

static SSL_CTX *tls_clients;

static void sockets_set_up_tls(void)
{
    tls_clients = SSL_CTX_new(TLS_client_method());
    SSL_CTX_set_mode(tls_clients, SSL_MODE_ENABLE_PARTIAL_WRITE |
                                      SSL_MODE_RELEASE_BUFFERS |
                                      SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
}

struct wire wire_open(const struct user *u, bool is_http2, bool is_narrow)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    struct sockaddr_in to = {.sin_family = AF_INET,
                             .sin_port = htons(user_url(u)->address.port),
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct timeval timeout = {.tv_sec = DEADLINE_MS / 1000};
    struct wire w = {socket(AF_INET, SOCK_STREAM, 0)};
    if (is_narrow) {
        setsockopt(w.fd, SOL_SOCKET, SO_RCVBUF, &(int){4096}, sizeof(int));
        setsockopt(w.fd, IPPROTO_TCP, TCP_MAXSEG, &(int){1400}, sizeof(int));
    }
    if (connect(w.fd, (struct sockaddr *)&to, sizeof to) != 0) {
        greedy_fail("cannot connect to the node");
    }
    setsockopt(w.fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    setsockopt(w.fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    if (u->uses_tls) {
        pthread_once(&once, sockets_set_up_tls);
        w.ssl = SSL_new(tls_clients);
        SSL_set_fd(w.ssl, w.fd);
        if (is_http2) {
            SSL_set_alpn_protos(w.ssl, (const uint8_t *)"\2h2", 3);
        }
        if (SSL_connect(w.ssl) != 1) {
            greedy_fail("a TLS handshake has failed");
        }
    }
    return w;
}

void wire_never_block(struct wire w)
{
    fcntl(w.fd, F_SETFL, O_NONBLOCK);
}

void wire_never_linger(struct wire w)
{
    const struct linger reset = {.l_onoff = 1};
    setsockopt(w.fd, SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
}

/* Converts the result of a read or write to that of wire_read(). */
static ssize_t wire_result(struct wire w, ssize_t n)
{
    if (n > 0) {
        return n;
    }
    int error = w.ssl ? SSL_get_error(w.ssl, (int)n) : 0;
    bool would_block =
        w.ssl ? error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE
              : n < 0 && errno == EAGAIN;
    ERR_clear_error();
    return would_block ? 0 : -1;
}

ssize_t wire_read(struct wire w, void *to, size_t size)
{
    return wire_result(w, w.ssl ? SSL_read(w.ssl, to, (int)size)
                                : read(w.fd, to, size));
}

ssize_t wire_write(struct wire w, struct slice s)
{
    return wire_result(w, w.ssl ? SSL_write(w.ssl, s.data, (int)s.size)
                                : write(w.fd, s.data, s.size));
}

void wire_send(struct wire w, struct slice s)
{
    for (ssize_t n; s.size && (n = wire_write(w, s)) > 0;) {
        s = slice_of(s.data + n, s.size - (size_t)n);
    }
}

void wire_close(struct wire w)
{
    SSL_free(w.ssl);
    close(w.fd);
}

struct wire http_begin(const struct user *u, const char *path, size_t body_size)
{
    struct wire w = wire_open(u, false, false);
    struct buf b = BUF_INIT(SIZE_MAX);
    buf_printf(&b,
               "%s %s HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n"
               "Authorization: %s\r\nContent-Length: %zu\r\n\r\n",
               body_size ? "POST" : "GET", path, u->token, body_size);
    wire_send(w, buf_slice(&b));
    buf_release(&b);
    return w;
}

struct wire http_ask(const struct user *u, const char *path, const char *json)
{
    struct wire w = http_begin(u, path, strlen(json));
    wire_send(w, slice_str(json));
    return w;
}

bool http_finish(struct wire w, struct buf *text)
{
    char part[4096];
    text->size = 0;
    for (ssize_t n; (n = wire_read(w, part, sizeof part)) > 0;) {
        buf_append(text, part, (size_t)n);
    }
    wire_close(w);
    return strncmp(buf_text(text), "HTTP/1.1 200", 12) == 0;
}
