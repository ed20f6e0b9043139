/* Long responses, which are made in parts of equal size; response_parts.c. */
#ifndef API_PARTS_H
#define API_PARTS_H

#include "apply/apply.h"
#include "grpc/grpc.h"

struct memory_budget;

struct api;

/* The finished parts of a long response. */
struct api_parts {
    struct bytes **items;
    size_t count, capacity;
    size_t size; /* total bytes */
    struct memory_budget
        *budget;         /* counts the memory of the unfinished response */
    bool is_paced;       /* a slice has only one step */
    size_t unread_bytes; /* counted there */
};

/* Moves the content of `body` to the parts and starts a new body.
 * ERR_TOO_LARGE: the total size. */
int api_parts_add(struct api_parts *p, struct buf *body);
/* Appends a part and takes ownership. NULL reserves a place for
 * api_parts_fill(). */
void api_parts_take(struct api_parts *p, struct bytes *part);
void api_parts_fill(struct api_parts *p, size_t at, struct bytes *part);
/* Reads one slice of a Range into `body`, which is moved to the parts whenever
 * it is full. Errors of apply_range_step(). */
int api_parts_step(struct mvcc *m, struct api_parts *p,
                   struct apply_range_job *job, struct buf *body);
/* Sends head and parts as one message, and empties the parts. */
void api_parts_send(struct api_parts *p, struct grpc_call *call,
                    struct slice head);
/* Call between the slices of a read: counts the memory of its parts, and
 * `other_bytes`.
 * ERR_TOO_LARGE: the read must end, because responses exceed their ceiling. */
int api_parts_count(struct api_parts *p, size_t other_bytes);
/* Charges the bytes of api_parts_count() to the call's tenant, and no longer
 * counts them as a response. *charged_bytes is the amount charged so far.
 * Without this charge, thousands of reads that need no allowance could keep
 * memory short between their slices. Returns 0 or API_OVER_LIMIT. */
int api_parts_charge(struct api_parts *p, struct grpc_call *call,
                     size_t *charged_bytes);
void api_parts_release(struct api_parts *p);
/* Sends header, parts and body as the response of a unary call.
 * ERR_TOO_LARGE. */
int api_parts_respond(struct api_parts *p, struct buf *body, struct api *a,
                      struct grpc_call *call, int64_t revision);

#endif
