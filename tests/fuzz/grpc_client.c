/*
 * Responses of a server to our gRPC client, which cofrectl, the proxies and
 * the gateway use. Two calls must get the same messages for any division of
 * the input into pieces, and one status each.
 */
#include "fuzz.h"
#include "grpc/client.h"
#include "lib/frames.h"
#include "lib/wire.h"

enum { CALLS = 2, LOG_MAX = 64 << 20 };

struct hearing {
    struct buf log;
    int ends;
};

static void on_message(void *ctx, struct slice message)
{
    struct hearing *h = ctx;
    CHECK(h->ends == 0);
    buf_printf(&h->log, "%zu ", message.size);
    buf_append_slice(&h->log, message);
}

static void on_status(void *ctx, enum grpc_code code, const char *text)
{
    struct hearing *h = ctx;
    h->ends++;
    buf_printf(&h->log, "%s %s", grpc_code_name(code), text);
}

static const struct grpc_client_handler handler = {on_message, on_status};

static void read_all(struct slice input, size_t piece_max,
                     struct hearing heard[CALLS], struct buf *ret_sent)
{
    struct net_address address = {.host = "localhost", .port = 2379};
    struct grpc_channel *ch = grpc_channel_new(NULL, &address, 1000);
    for (int i = 0; i < CALLS; i++) {
        heard[i] = (struct hearing){.log = BUF_INIT(LOG_MAX)};
        struct grpc_client_call *call =
            grpc_client_start(ch, "/t.T/Echo", NULL, 0, &handler, &heard[i]);
        grpc_client_send_bytes(call, slice_str("a message"));
    }
    struct conn *c = wire_dialed();
    bool is_open = true;
    /* The client sends its calls after the server's SETTINGS. */
    wire_receive(c, slice_of(FRAMES_SETTINGS, sizeof FRAMES_SETTINGS - 1));
    wire_send(c, ret_sent);
    while (is_open && input.size) {
        is_open = wire_receive(c, fuzz_cut(&input, piece_max));
    }
    wire_send(c, ret_sent);
    wire_end(c);
    grpc_channel_free(ch);
    for (int i = 0; i < CALLS; i++) {
        CHECK(heard[i].ends == 1);
    }
}

static void run(struct slice input)
{
    struct hearing whole[CALLS], cut[CALLS];
    struct buf sent = BUF_INIT(LOG_MAX), other = BUF_INIT(LOG_MAX);
    input = frames_to_goaway(input);
    read_all(input, SIZE_MAX, whole, &sent);
    read_all(input, 50, cut, &other);
    CHECK(slice_eq(buf_slice(&sent), buf_slice(&other)));
    CHECK(slice_starts(buf_slice(&sent), slice_str(FRAMES_PREFACE)));
    frames_check(slice_from(buf_slice(&sent), FRAMES_PREFACE_SIZE));
    for (int i = 0; i < CALLS; i++) {
        CHECK(slice_eq(buf_slice(&whole[i].log), buf_slice(&cut[i].log)));
        buf_release(&whole[i].log);
        buf_release(&cut[i].log);
    }
    buf_release(&sent);
    buf_release(&other);
}

static size_t repair(uint8_t *data, size_t size, size_t room)
{
    frames_repair(data, size);
    return size;
}

/* ---- seeds: the responses of our own server to the same calls ---- */

static void echo(struct grpc_call *c, struct slice message)
{
    grpc_send_bytes(c, message, NULL);
    grpc_finish(c, GRPC_OK, NULL);
}

static void repeat(struct grpc_call *c, struct slice message)
{
    for (int i = 0; i < 3; i++) {
        grpc_send_bytes(c, message, NULL);
    }
    grpc_finish(c, GRPC_OK, NULL);
}

static void refuse(struct grpc_call *c, struct slice message)
{
    grpc_finish(c, GRPC_NOT_FOUND, "not \xc3\xa9 found");
}

static void seed(const char *name, const struct grpc_method *method)
{
    const struct grpc_server_config config = {
        .message_bytes_max = 4096,
        .concurrent_streams_max = UINT32_MAX,
        .methods = method,
        .method_count = 1,
    };
    struct hearing heard[CALLS];
    struct buf requests = BUF_INIT(LOG_MAX), answers = BUF_INIT(LOG_MAX);
    read_all(slice_str(""), 1, heard, &requests);
    struct grpc_server *s = grpc_server_new(NULL, &config);
    struct conn *c = wire_new();
    grpc_server_accept(s, c);
    wire_receive(c, buf_slice(&requests));
    wire_send(c, &answers);
    fuzz_seed(name, buf_slice(&answers));
}

static void seeds(void)
{
    seed("echo", &(struct grpc_method){"/t.T/Echo", GRPC_UNARY, echo});
    seed("several",
         &(struct grpc_method){"/t.T/Echo", GRPC_BIDI_STREAM, repeat});
    seed("refused", &(struct grpc_method){"/t.T/Echo", GRPC_UNARY, refuse});
}

const struct fuzz_target fuzz_target = {
    .run = run, .seeds = seeds, .repair = repair};
