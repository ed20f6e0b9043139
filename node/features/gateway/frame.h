/*
 * Frames of a websocket, the server's side (RFC 6455, section 5). Pure: bytes
 * in, messages out. Text is not checked for UTF-8, since the JSON parser does
 * that.
 *
 * libmicrohttpd has websocket functions too (0.9.75, experimental), but they
 * read past their buffers on random input.
 */
#ifndef GATEWAY_FRAME_H
#define GATEWAY_FRAME_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"

enum frame_kind {
    FRAME_NONE, /* the frame is incomplete */
    FRAME_MESSAGE,
    FRAME_CLOSE,
    FRAME_PING,
    FRAME_PONG,
};

/* Section 5.2 and 7.4.1. */
enum {
    FRAME_OPCODE_TEXT = 1,
    FRAME_OPCODE_CLOSE = 8,
    FRAME_OPCODE_PONG = 10,
    FRAME_CLOSE_NORMAL = 1000,
    FRAME_CLOSE_PROTOCOL = 1002,
    FRAME_CLOSE_TOO_LARGE = 1009,
    FRAME_CLOSE_TRY_AGAIN = 1013, /* from the IANA registry */
    FRAME_HEAD_MAX = 14,
    FRAME_CONTROL_MAX = 125, /* bytes of a control frame */
    /* Sec-WebSocket-Accept with its terminating zero. */
    FRAME_ACCEPT_SIZE = 29,
};

struct frame_decoder {
    uint8_t head[FRAME_HEAD_MAX];
    uint8_t head_size; /* bytes received of `head` */
    bool in_payload;
    bool in_message; /* between the first and the last fragment */
    bool is_told;    /* `message` was returned: clear it at the next call */
    uint64_t left;   /* payload bytes still missing */
    uint32_t at;     /* position in the mask */
    struct buf message;
    struct buf control;
};

/* `message_bytes_max` is the limit of all fragments together. */
void frame_decoder_init(struct frame_decoder *d, size_t message_bytes_max);
void frame_decoder_release(struct frame_decoder *d);

/* Consumes bytes until a message or a control frame is complete; call again
 * while bytes are left. The payload is borrowed until the next call. After
 * ERR_PROTOCOL or ERR_TOO_LARGE the decoder must not be used again. */
int frame_decode(struct frame_decoder *d, struct slice *bytes,
                 enum frame_kind *ret_kind, struct slice *ret_payload);

/* Appends one complete frame. */
void frame_encode(struct buf *out, uint8_t opcode, struct slice payload);

/* Computes Sec-WebSocket-Accept for a key (section 4.2.2). ERR_INVALID: the key
 * is not 16 bytes in base64. */
int frame_accept(const char *key, char ret_accept[FRAME_ACCEPT_SIZE]);

#endif
