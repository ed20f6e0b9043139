/*
 * A blocking HTTP client based on libcurl, for S3, the Kubernetes API, and the
 * node that backup prove starts. Each call opens a new connection. There is no
 * limit on the total time as long as bytes are transferred.
 *
 * Proxies are configured by the usual environment variables (https_proxy,
 * no_proxy). Redirects are not followed but returned, because the signature of
 * a request covers its host.
 */
#ifndef CLIENT_BACKUP_HTTP_H
#define CLIENT_BACKUP_HTTP_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "base/buf.h"

enum { HTTP_TIMEOUT_MS_DEFAULT = 30000, HTTP_NOTE_SIZE = 64 };

/* The values of two headers, truncated; unchanged if they are absent. */
struct http_notes {
    char date[HTTP_NOTE_SIZE];
    char bucket_region[HTTP_NOTE_SIZE];
};

struct http_request {
    const char *method;
    const char *url; /* http:// or https:// */
    const char *const
        *headers; /* "Name: value", terminated by NULL; NULL: none */
    struct slice body;
    FILE *body_file; /* not NULL: sends `body_size` bytes from the file's
                        current position instead of `body` */
    uint64_t body_size;
    FILE *into;          /* not NULL: receives the body of a 2xx response */
    uint64_t resume_at;  /* bytes of the body that `into` already ends with;
                            only the rest is requested */
    const char *wanted;  /* name of a response header */
    struct buf *header;  /* receives the value of `wanted`; NULL: none */
    const char *socket;  /* path of a Unix socket to connect to; NULL: TCP */
    const char *ca_file; /* NULL or "": the system's CAs */
    unsigned timeout_ms; /* for connecting, and for each time without
                            transferred bytes; 0: HTTP_TIMEOUT_MS_DEFAULT */
    bool is_direct;      /* no proxy is used */
    struct http_notes *notes; /* NULL: none are taken */
};

/* Sends the request and returns the response's status, 100 to 599; the body is
 * in `answer` or `into`. After an error `answer` has one line of text with the
 * reason, which contains no credentials, and the result is ERR_TOO_LARGE (the
 * body exceeds the maximum of `answer`), ERR_INVALID (malformed URL),
 * ERR_UNAVAILABLE (no connection), ERR_TLS (the handshake failed), ERR_TIMEOUT,
 * ERR_CLOSED (the connection ended before the response was complete), or
 * ERR_IO or ERR_NO_SPACE (one of the files). */
int http_send(const struct http_request *r, struct buf *answer);

#endif
