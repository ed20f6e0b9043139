#include "scan.h"

enum {
    PAGE_KEYS_MIN = 16,
    PAGE_KEYS_MAX = 10000,
    PAGE_BYTES = 4 << 20, /* the number of keys is adapted to this size */
};

/* The first key with a prefix and the end of the range; in the flags' arena. */
static struct cofre_bytes scan_range(struct cli *x, const char *prefix,
                                     struct buf *ret_first)
{
    size_t size = strlen(prefix);
    void *end = arena_alloc(&x->flags.arena, size + 1);
    buf_append(ret_first, prefix, size ? size : 1); /* the first key is "\0" */
    return (struct cofre_bytes){end, cofre_prefix_end(COFRE_STR(prefix), end)};
}

void cli_scan(struct cli_scan *s)
{
    struct buf next = BUF_INIT(SIZE_MAX);
    struct cofre_get_options options = {.range_end =
                                            scan_range(s->x, s->prefix, &next),
                                        .limit = PAGE_KEYS_MIN,
                                        .revision = s->revision};
    int64_t count;
    do {
        struct cofre_reply *page;
        uint64_t bytes = 1;
        if (cofre_get(s->client, (struct cofre_bytes){next.data, next.size},
                      &options, &page) != COFRE_OK) {
            cli_exit(CLI_EXIT_ERROR, "%s",
                     cli_error_text(s->client, &s->x->flags.arena));
        }
        if (options.revision == 0) {
            options.revision = cofre_reply_header(page).revision;
        }
        count = (int64_t)cofre_reply_kv_count(page);
        for (int64_t i = 0; i < count; i++) {
            struct cofre_kv kv = cofre_reply_kv(page, (size_t)i);
            bytes += kv.key.size + kv.value.size;
            s->visit(s->ctx, &kv);
            if (i + 1 == count) {
                next.size = 0;
                buf_append(&next, kv.key.data, kv.key.size);
                buf_append_byte(&next, 0);
            }
        }
        cofre_reply_free(page);
        if (count < options.limit) {
            break;
        }
        uint64_t fit = PAGE_BYTES * (uint64_t)count / bytes;
        options.limit = fit < PAGE_KEYS_MIN   ? PAGE_KEYS_MIN
                        : fit > PAGE_KEYS_MAX ? PAGE_KEYS_MAX
                                              : (int64_t)fit;
    } while (true);
    s->revision = options.revision;
    buf_release(&next);
}

uint64_t cli_count_keys(struct cofre *c, const char *prefix)
{
    Pb__RangeRequest request = PB__RANGE_REQUEST__INIT;
    struct cofre_reply *reply = NULL;
    struct buf end = BUF_INIT(SIZE_MAX);
    uint64_t count = 0;
    size_t size = strlen(prefix);
    buf_reserve(&end, size + 1);
    end.size = cofre_prefix_end(COFRE_STR(prefix), end.data);
    request.key = proto_binary(slice_of(prefix, size ? size : 1));
    request.range_end = proto_binary(buf_slice(&end));
    request.count_only = true;
    if (cli_try_call(c, &request.base, &reply) == COFRE_OK) {
        count = (uint64_t)CLI_MESSAGE(Pb__RangeResponse, reply)->count;
    }
    cofre_reply_free(reply);
    buf_release(&end);
    return count;
}
