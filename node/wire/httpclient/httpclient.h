/*
 * An HTTP client for requests of the node to servers outside the cluster, such
 * as targets of webhooks. One request needs a connection of its own, and never
 * blocks the event loop: DNS look-ups and TLS handshakes run on other threads.
 *
 *     struct httpclient *client = httpclient_new(loop);
 *     struct httpclient_request r = {
 *         .method = "POST",
 *         .url = "https://example.com/changes?from=cofre",
 *         .headers = (const char *const[]){"Content-Type: text/plain", NULL},
 *         .body = slice_str("hello"),
 *         .timeout_ms = 10000,
 *         .response_bytes_max = 64 << 10,
 *         .done = on_done,
 *         .ctx = this,
 *     };
 *     struct httpclient_call *call = httpclient_send(client, &r);
 *
 * The client speaks HTTP/1.1. It verifies servers with the system's
 * certificate authorities (base/trust.h). It does not follow redirects, but
 * returns them like every other response. For https:// it uses the proxy in
 * HTTPS_PROXY or https_proxy, unless the server is this host or is named by
 * NO_PROXY or no_proxy. All functions and callbacks run on the loop thread.
 */
#ifndef HTTPCLIENT_HTTPCLIENT_H
#define HTTPCLIENT_HTTPCLIENT_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>

#include "base/buf.h"

struct loop;
struct net_address;
struct tls;
struct httpclient;
struct httpclient_call;

enum {
    HTTPCLIENT_URL_BYTES_MAX = 2048,
    HTTPCLIENT_HEAD_BYTES_MAX = 32 << 10, /* applies in both directions */
};

/* Valid during the callback. */
struct httpclient_response {
    /* 200 to 599; 0: there is no response. It is also set if an error follows
     * in the body. */
    int status;
    struct slice body; /* empty after an error */
    /* 0, or the reason why there is no complete response:
     *   ERR_INVALID      the URL or a header of the request is malformed
     *   ERR_NOT_FOUND    the host name does not exist
     *   ERR_UNAVAILABLE  no name server responds
     *   ERR_DENIED       `allows` rejects all addresses of the host
     *   ERR_REFUSED      nothing listens at the port, or the proxy rejects it
     *   ERR_TLS          the handshake failed, or the certificate is not valid
     *   ERR_TIMEOUT      `timeout_ms` has passed
     *   ERR_CLOSED       the server closed the connection
     *   ERR_TOO_LARGE    the response exceeds a limit
     *   ERR_PROTOCOL     the response is not HTTP/1.1
     *   ERR_IO           any other error of the network */
    int err;
    /* The same in words for users and logs, with the server's host and port,
     * but without the URL's path, which may contain a secret. "": no error. */
    const char *cause;
    bool was_connected; /* false: the server has seen nothing of the request */
    const struct http1 *http; /* for httpclient_header() */
};

struct httpclient_request {
    const char *method;
    /* http:// or https://, see httpclient_check_url(). */
    const char *url;
    /* Connects there, with `tls` or without TLS, whatever the URL and the
     * settings of a proxy say; NULL: to the server of the URL. */
    const struct net_address *address;
    struct tls *tls;
    /* "Name: value", ended by NULL; NULL: none. Host, Content-Length and
     * Connection are added by the client. */
    const char *const *headers;
    struct slice body;   /* must stay valid until `done` or the cancellation */
    uint64_t timeout_ms; /* for everything, from the look-up to the last byte */
    size_t response_bytes_max; /* limit of the response's body */
    /* Whether the client may connect to this address; NULL: to any. It is
     * called with each resolved address just before connect(2) uses exactly
     * this address, so that a changed DNS record cannot bypass it. A proxy
     * resolves names itself, so then only an address in the URL is checked. */
    bool (*allows)(void *ctx, const struct sockaddr *address);
    /* Called once, never from inside httpclient_send(). The call has ended
     * then, and must not be cancelled any more. */
    void (*done)(void *ctx, const struct httpclient_response *response);
    void *ctx; /* for both callbacks */
};

struct httpclient *httpclient_new(struct loop *l);
/* Trusts the CAs in this file in place of the system's; "": no change. */
void httpclient_use_ca(struct httpclient *client, const char *ca_file);
/* Cancels all calls. NULL is fine. */
void httpclient_free(struct httpclient *client);

/* Everything in `r` but the body is copied. */
struct httpclient_call *httpclient_send(struct httpclient *client,
                                        const struct httpclient_request *r);
/* Ends a call without calling `done`. NULL is fine. */
void httpclient_cancel(struct httpclient_call *call);

/* The value of the first response header with this name, in any case; "":
 * there is none. */
const char *httpclient_header(const struct httpclient_response *response,
                              const char *name);

/* Returns NULL if httpclient_send() accepts the URL, else the reason, such as
 * "the URL has no host". Characters that a URL may not contain, such as blanks
 * in its path, are percent-encoded when the request is sent. */
const char *httpclient_check_url(const char *url);

/* Appends the value of a header Authorization for the "USER:PASSWORD" of a URL.
 */
void httpclient_append_login(struct buf *out, struct slice user_info);

/* Writes the value of the header Host, which signatures cover, for a URL that
 * httpclient_check_url() accepts. */
enum { HTTPCLIENT_HOST_BYTES_MAX = 300 };
void httpclient_host(const char *url, char ret_host[HTTPCLIENT_HOST_BYTES_MAX]);

/* For `allows`: whether an address belongs to the public internet. False for
 * loopback, link-local, private, shared, multicast and reserved ones (IANA's
 * registries of special-purpose addresses), and for IPv6 addresses that contain
 * such an IPv4 address. */
bool httpclient_is_public(const struct sockaddr *address);

#endif
