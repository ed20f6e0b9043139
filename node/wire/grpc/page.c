/*
 * Detects plain HTTP/2 requests by their path and content type, and passes them
 * to the functions in the server's configuration (struct grpc_pages).
 */
#include "grpc/relay.h"

static bool grpc_page_is_call(const struct grpc_call *c)
{
    return c->method || c->is_plain_type ||
           slice_starts(c->head.content_type, slice_str("application/grpc"));
}

/* Reverses a call's list of headers, which begins with the last one. */
static struct grpc_header *grpc_page_reverse_headers(struct grpc_header *newest)
{
    struct grpc_header *first = NULL;
    while (newest) {
        struct grpc_header *next = newest->next;
        newest->next = first;
        first = newest;
        newest = next;
    }
    return first;
}

bool grpc_page_begin(struct grpc_call *c)
{
    const struct grpc_pages *pages = c->server->config.pages;
    const struct grpc_head *h = &c->head;
    if (!c->conn->has_pages || grpc_page_is_call(c)) {
        return false;
    }
    if (c->server->is_stopping || c->conn->is_leaving) {
        h2_stream_reset(&c->stream, NGHTTP2_REFUSED_STREAM);
        return true;
    }
    c->metadata = grpc_page_reverse_headers(c->metadata);
    const struct grpc_header type = {c->metadata, slice_str("content-type"),
                                     h->content_type};
    struct grpc_page_request rq = {
        .method = h->has_post ? slice_str("POST") : h->http_method,
        .path = h->path,
        .authority = h->authority,
        .headers = h->content_type.size ? &type : c->metadata,
        .budget = c->server->config.budget,
        .remote = conn_remote(c->conn->conn),
    };
    c->is_finished = true; /* no gRPC status will follow */
    c->page = pages->begin(pages->ctx, c->server->loop, &c->stream, &rq);
    if (c->server->front) {
        grpc_front_count(c->server->front, c->arena.used);
    }
    return true;
}
