#include "scan.h"

#include <stdlib.h>

#include "base/array.h"
#include "hookdef/hookdef.h"

enum {
    PAGE_BYTES = 4 << 20,
    /* etcd before 3.7 limits a response only by its number of keys, which is
     * then adapted to the sizes in the last one. */
    PAGE_KEYS_FIRST = 16,
    PAGE_KEYS_MAX = 10000,
    STREAM_TRIES = 3,
};

static struct cofre_bytes page_copy(struct cli_page *page,
                                    ProtobufCBinaryData bytes)
{
    struct slice copy =
        arena_slice(&page->arena, slice_of(bytes.data, bytes.len));
    return (struct cofre_bytes){copy.data, copy.size};
}

static void page_add(struct cli_page *page, const Pb__RangeResponse *r)
{
    ARRAY_RESERVE(page->kvs, page->capacity, page->count + r->n_kvs, 8);
    for (size_t i = 0; i < r->n_kvs; i++) {
        const Pb__KeyValue *kv = r->kvs[i];
        page->kvs[page->count++] =
            (struct cofre_kv){.key = page_copy(page, kv->key),
                              .value = page_copy(page, kv->value),
                              .create_revision = kv->create_revision,
                              .mod_revision = kv->mod_revision,
                              .version = kv->version,
                              .lease = kv->lease};
    }
}

static bool page_on_message(void *ctx, const ProtobufCMessage *m)
{
    struct cli_page *page = ctx;
    const Pb__RangeResponse *r =
        ((const Pb__RangeStreamResponse *)m)->range_response;
    if (r) {
        page_add(page, r);
    }
    page->has_more = page->arena.used >= PAGE_BYTES;
    return !page->has_more;
}

static void page_clear(struct cli_page *page)
{
    arena_reset(&page->arena);
    page->count = 0;
    page->has_more = false;
}

static int page_read_range(struct cli_page *page, struct cofre *c,
                           Pb__RangeRequest *request)
{
    struct cofre_reply *reply = NULL;
    request->limit = page->limit;
    int code = cli_try_call(c, &request->base, &reply);
    if (code == COFRE_OK) {
        const Pb__RangeResponse *r = CLI_MESSAGE(Pb__RangeResponse, reply);
        page_add(page, r);
        page->has_more = r->more && r->n_kvs;
        page->store_revision = cofre_reply_header(reply).revision;
        size_t fit = PAGE_BYTES * page->count / (page->arena.used + 1) + 1;
        page->limit = fit < PAGE_KEYS_MAX ? (int64_t)fit : PAGE_KEYS_MAX;
    }
    cofre_reply_free(reply);
    return code;
}

/* A stream has its revision only at its end, and is not repeated by the
 * library. The call before it supplies the revision, and renews connection and
 * login. */
static int page_read_stream(struct cli_page *page, struct cofre *c,
                            Pb__RangeRequest request)
{
    struct cofre_reply *reply;
    const struct cofre_get_options options = {.keys_only = true};
    int code =
        cofre_get(c, (struct cofre_bytes){request.key.data, request.key.len},
                  &options, &reply);
    if (code != COFRE_OK) {
        return code;
    }
    page->store_revision = cofre_reply_header(reply).revision;
    cofre_reply_free(reply);
    request.revision =
        request.revision ? request.revision : page->store_revision;
    return cofre_stream(c, RPC_PATH(KV, RangeStream), &request.base, true, true,
                        &pb__range_stream_response__descriptor, page_on_message,
                        page);
}

int cli_page_read(struct cli_page *page, struct cofre *c,
                  struct cofre_bytes first, struct cofre_bytes end,
                  int64_t revision)
{
    Pb__RangeRequest request = PB__RANGE_REQUEST__INIT;
    request.key = proto_binary(slice_of(first.data, first.size));
    request.range_end = proto_binary(slice_of(end.data, end.size));
    request.revision = revision;
    for (int tries = 1; page->limit == 0; tries++) {
        page_clear(page);
        page->store_revision = 0;
        int code = page_read_stream(page, c, request);
        /* Changed permissions are reported as an invalid argument. */
        bool may_pass = code == COFRE_UNAVAILABLE ||
                        code == COFRE_UNAUTHENTICATED ||
                        code == COFRE_INVALID_ARGUMENT;
        if (code == COFRE_UNIMPLEMENTED) {
            page->limit = PAGE_KEYS_FIRST;
        } else if (!may_pass || !page->store_revision ||
                   tries == STREAM_TRIES) {
            return code;
        }
    }
    page_clear(page);
    return page_read_range(page, c, &request);
}

void cli_page_next(const struct cli_page *page, struct buf *ret)
{
    struct cofre_bytes last = page->kvs[page->count - 1].key;
    ret->size = 0;
    buf_append(ret, last.data, last.size);
    buf_append_byte(ret, 0);
}

void cli_page_release(struct cli_page *page)
{
    arena_release(&page->arena);
    free(page->kvs);
}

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
    struct cofre_bytes end = scan_range(s->x, s->prefix, &next);
    struct cli_page page = {0};
    do {
        if (cli_page_read(&page, s->client,
                          (struct cofre_bytes){next.data, next.size}, end,
                          s->revision) != COFRE_OK) {
            cli_exit(CLI_EXIT_ERROR, "%s",
                     cli_error_text(s->client, &s->x->flags.arena));
        }
        s->revision = s->revision ? s->revision : page.store_revision;
        for (size_t i = 0; i < page.count; i++) {
            s->visit(s->ctx, &page.kvs[i]);
        }
        if (page.has_more) {
            cli_page_next(&page, &next);
        }
    } while (page.has_more);
    cli_page_release(&page);
    buf_release(&next);
}

bool cli_is_hook_below(struct slice key, const char *prefix)
{
    return slice_starts(key, slice_str(HOOKS_PREFIX)) &&
           !slice_starts(slice_str(prefix), slice_str(HOOKS_PREFIX));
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
