/*
 * Frames of websocket clients. The messages must not depend on the division
 * into pieces, must be the same when each is sent again in one frame, and must
 * not exceed their limit.
 */
#include "fuzz.h"
#include "gateway/frame.h"

enum { MESSAGE_MAX = 2000, SIZE_LIMIT = 1 << 20 };

/* Encodes a masked frame, as clients send it. */
static void put_frame(struct buf *to, uint8_t opcode, struct slice payload)
{
    static const uint8_t mask[] = {0x37, 0xfa, 0x21, 0x3d};
    struct buf plain = BUF_INIT(SIZE_LIMIT);
    frame_encode(&plain, opcode, payload);
    size_t head = plain.size - payload.size;
    plain.data[1] |= 0x80;
    buf_append(to, plain.data, head);
    buf_append(to, mask, sizeof mask);
    for (size_t i = 0; i < payload.size; i++) {
        buf_append_byte(to, payload.data[i] ^ mask[i % 4]);
    }
    buf_release(&plain);
}

static uint8_t opcode_of(enum frame_kind kind)
{
    return kind == FRAME_MESSAGE ? FRAME_OPCODE_TEXT
           : kind == FRAME_CLOSE ? FRAME_OPCODE_CLOSE
           : kind == FRAME_PING  ? 9
                                 : FRAME_OPCODE_PONG;
}

/* Encodes each message as one frame. */
static int read_all(struct slice input, size_t piece_max, struct buf *out)
{
    struct frame_decoder d;
    int err = 0;
    frame_decoder_init(&d, MESSAGE_MAX);
    while (err == 0 && input.size) {
        struct slice piece = fuzz_cut(&input, piece_max);
        while (err == 0 && piece.size) {
            enum frame_kind kind;
            struct slice payload = {0};
            err = frame_decode(&d, &piece, &kind, &payload);
            if (err == 0 && kind != FRAME_NONE) {
                CHECK(payload.size <= (kind == FRAME_MESSAGE
                                           ? (size_t)MESSAGE_MAX
                                           : (size_t)FRAME_CONTROL_MAX));
                put_frame(out, opcode_of(kind), payload);
            }
        }
    }
    frame_decoder_release(&d);
    return err;
}

static void run(struct slice input)
{
    struct buf whole = BUF_INIT(SIZE_LIMIT), cut = BUF_INIT(SIZE_LIMIT);
    struct buf again = BUF_INIT(SIZE_LIMIT);
    int err = read_all(input, SIZE_MAX, &whole);
    CHECK(read_all(input, 7, &cut) == err);
    CHECK(slice_eq(buf_slice(&whole), buf_slice(&cut)));
    CHECK(read_all(buf_slice(&whole), 100, &again) == 0);
    CHECK(slice_eq(buf_slice(&whole), buf_slice(&again)));
    buf_release(&whole);
    buf_release(&cut);
    buf_release(&again);
}

static void seeds(void)
{
    struct buf b = BUF_INIT(SIZE_LIMIT);
    put_frame(&b, FRAME_OPCODE_TEXT, slice_str("{\"create_request\":{}}"));
    put_frame(&b, 9, slice_str("ping"));
    put_frame(&b, FRAME_OPCODE_CLOSE, slice_of("\x03\xe8", 2));
    fuzz_seed("three", buf_slice(&b));
    b.size = 0;
    put_frame(&b, FRAME_OPCODE_TEXT, slice_str("in "));
    b.data[0] &= 0x7f; /* clears the FIN bit */
    put_frame(&b, FRAME_OPCODE_PONG, slice_str(""));
    put_frame(&b, 0, slice_str("two pieces"));
    fuzz_seed("pieces", buf_slice(&b));
    char text[300];
    memset(text, 'a', sizeof text);
    b.size = 0;
    put_frame(&b, 2, slice_of(text, sizeof text));
    fuzz_seed("long", buf_slice(&b));
    buf_release(&b);
}

const struct fuzz_target fuzz_target = {
    .run = run, .seeds = seeds, .edges_per_byte = 500, .heap_per_byte = 3000};
