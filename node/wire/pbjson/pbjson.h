/*
 * Converts JSON to protobuf and back, for the JSON gateway, with protobuf-c's
 * descriptors. It follows proto3's JSON mapping: it writes the field names of
 * the .proto files and reads camel case as well. Pure: bytes to bytes, without
 * message structs in between. (The prefix json_ is jansson's.)
 *
 * On the way of a PUT by curl: HTTP body -> pbjson_scan() -> pbjson_to_proto()
 * -> the bytes of a gRPC message; and the response's bytes ->
 * pbjson_from_proto() -> HTTP body. Any thread.
 */
#ifndef PBJSON_PBJSON_H
#define PBJSON_PBJSON_H

#include <protobuf-c/protobuf-c.h>

#include "base/buf.h"

enum {
    PBJSON_NESTING_MAX = 10000, /* nested objects and arrays */
    PBJSON_MESSAGES_MAX = 512,  /* nested messages */
};

/*
 * Finds the first JSON value in a stream of values. 1: *ret_value is the value,
 * borrowed from `text`, and the next one starts at `*ret_next`. 0: the value is
 * incomplete or, with `is_end`, there was only whitespace. ERR_INVALID: not
 * JSON, or incomplete at the end of the stream; `why` gets one line.
 */
int pbjson_scan(struct slice text, bool is_end, struct slice *ret_value,
                size_t *ret_next, struct buf *why);
/* The same for a text that grows. While the value is incomplete, *kept has the
 * progress, so that no byte is scanned twice. It is NULL at first; the caller
 * frees it with free(). */
struct pbjson_scanner;
int pbjson_scan_more(struct pbjson_scanner **kept, struct slice text,
                     bool is_end, struct slice *ret_value, size_t *ret_next,
                     struct buf *why);

/*
 * Appends the protobuf encoding of the message that `value` describes (one JSON
 * value, with optional whitespace around it). ERR_INVALID: `why` gets one line
 * with the position; ERR_TOO_LARGE: `out` is full. After a failure `out` has a
 * part of the message.
 */
int pbjson_to_proto(const ProtobufCMessageDescriptor *d, struct slice value,
                    struct buf *out, struct buf *why);

/*
 * Appends the JSON of an encoded message, whose fields must be in ascending
 * order, as every canonical encoder writes them. Unknown fields are left out.
 * ERR_INVALID: not a valid message; ERR_TOO_LARGE.
 */
int pbjson_from_proto(const ProtobufCMessageDescriptor *d, struct slice message,
                      struct buf *out);

#endif
