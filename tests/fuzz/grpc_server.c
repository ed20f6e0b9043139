/*
 * Input of the gRPC server, from the HTTP/2 preface on: frames, compressed
 * headers, metadata, messages. The calls and their results must not depend on
 * the division into pieces. The output must consist of complete frames, and
 * every call must end.
 */
#include "fuzz.h"
#include "grpc/internal.h"
#include "lib/frames.h"
#include "lib/wire.h"

enum { MESSAGE_MAX = 8192, LOG_MAX = 64 << 20 };

static struct buf notes; /* log of the current run */

static void note_call(struct grpc_call *c, struct slice message)
{
    struct slice token = grpc_call_metadata(c, "token");
    buf_printf(&notes, "%s %zu %zu ", grpc_call_method(c)->path, token.size,
               message.size);
    buf_append_slice(&notes, token);
    buf_append_slice(&notes, message);
}

static void echo(struct grpc_call *c, struct slice message)
{
    note_call(c, message);
    grpc_send_bytes(c, message, NULL);
    grpc_finish(c, GRPC_OK, NULL);
}

static void chat(struct grpc_call *c, struct slice message)
{
    note_call(c, message);
    grpc_send_bytes(c, message, NULL);
}

static void chat_end(struct grpc_call *c)
{
    grpc_finish(c, GRPC_NOT_FOUND, "not \xc3\xa9 found");
}

static void on_handled(void *ctx, struct grpc_call *call, enum grpc_code code,
                       uint64_t took_ns)
{
    buf_printf(&notes, "%s %s\n", grpc_call_method(call)->path,
               grpc_code_name(code));
}

static const struct grpc_method methods[] = {
    {"/t.T/Echo", GRPC_UNARY, echo, NULL, NULL, NULL},
    {"/t.T/Chat", GRPC_BIDI_STREAM, chat, chat_end, NULL, NULL},
};

static void read_all(struct slice input, size_t piece_max, struct buf *ret_log,
                     struct buf *ret_answer)
{
    static const struct grpc_server_config config = {
        .message_bytes_max = MESSAGE_MAX,
        .concurrent_streams_max = UINT32_MAX,
        .methods = methods,
        .method_count = sizeof methods / sizeof *methods,
        .on_handled = on_handled,
    };
    struct grpc_server *s = grpc_server_new(NULL, &config);
    struct conn *c = wire_new();
    bool is_open = true;
    notes = (struct buf)BUF_INIT(LOG_MAX);
    grpc_server_accept(s, c);
    while (is_open && input.size) {
        is_open = wire_receive(c, fuzz_cut(&input, piece_max));
    }
    wire_send(c, ret_answer);
    wire_end(c);
    CHECK(s->call_count == 0 && s->partial_bytes == 0);
    grpc_server_free(s);
    *ret_log = notes;
}

static void run(struct slice input)
{
    struct buf whole, cut;
    struct buf answer = BUF_INIT(LOG_MAX), other = BUF_INIT(LOG_MAX);
    if (input.size > FRAMES_PREFACE_SIZE) {
        struct slice frames = slice_from(input, FRAMES_PREFACE_SIZE);
        size_t size = FRAMES_PREFACE_SIZE + frames_to_goaway(frames).size;
        input = slice_of(input.data, size);
    }
    read_all(input, SIZE_MAX, &whole, &answer);
    read_all(input, 50, &cut, &other);
    CHECK(slice_eq(buf_slice(&whole), buf_slice(&cut)));
    CHECK(slice_eq(buf_slice(&answer), buf_slice(&other)));
    frames_check(buf_slice(&answer));
    buf_release(&whole);
    buf_release(&cut);
    buf_release(&answer);
    buf_release(&other);
}

static size_t repair(uint8_t *data, size_t size, size_t room)
{
    if (size > FRAMES_PREFACE_SIZE) {
        memcpy(data, FRAMES_PREFACE, FRAMES_PREFACE_SIZE);
        frames_repair(data + FRAMES_PREFACE_SIZE, size - FRAMES_PREFACE_SIZE);
    }
    return size;
}

/* ---- seeds: the output of our own client ---- */

static const struct grpc_client_handler nobody = {0};

static void call(struct grpc_channel *ch, const char *path, int messages)
{
    const char *const metadata[] = {"token", "aBc.7", "x-bin", "AAE=", NULL};
    struct grpc_client_call *c =
        grpc_client_start(ch, path, metadata, 5000, &nobody, NULL);
    for (int i = 0; i < messages; i++) {
        grpc_client_send_bytes(c, slice_str("a message"));
    }
    grpc_client_half_close(c);
}

static void seeds(void)
{
    struct net_address address = {.host = "localhost", .port = 2379};
    struct buf out = BUF_INIT(1 << 20);
    struct grpc_channel *ch = grpc_channel_new(NULL, &address, 1000);
    call(ch, "/t.T/Echo", 1);
    struct conn *c = wire_dialed();
    wire_receive(c, slice_of(FRAMES_SETTINGS, sizeof FRAMES_SETTINGS - 1));
    wire_send(c, &out);
    fuzz_seed("echo", buf_slice(&out));
    call(ch, "/t.T/Chat", 3);
    call(ch, "/t.T/None", 1);
    call(ch, "/t.T/Echo", 1);
    wire_send(c, &out);
    fuzz_seed("four", buf_slice(&out));
}

const struct fuzz_target fuzz_target = {
    .run = run, .seeds = seeds, .repair = repair};
