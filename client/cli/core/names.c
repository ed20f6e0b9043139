#include "names.h"

/* A page grows while all its keys are needed, and begins small again after a
 * folder that is longer than it. */
enum { PAGE_KEYS_MIN = 50, PAGE_KEYS_MAX = 10000 };

struct cli_names cli_names_below(struct cli *x, const char *prefix)
{
    size_t size = strlen(prefix);
    void *end = arena_alloc(&x->flags.arena, size + 1);
    return (struct cli_names){
        .first = slice_of(prefix, size ? size : 1), /* the first key is "\0" */
        .end = slice_of(end, cofre_prefix_end(COFRE_STR(prefix), end)),
        .skip = size};
}

int cli_names_read(struct cli *x, const struct cli_names *n)
{
    struct buf next = BUF_INIT(SIZE_MAX);
    struct cofre_get_options options = {.range_end = {n->end.data, n->end.size},
                                        .limit = PAGE_KEYS_MIN,
                                        .keys_only = true};
    struct cofre_reply *page;
    bool has_more = true;
    int code = COFRE_OK;
    buf_append_slice(&next, n->first);
    while (
        has_more &&
        (code = cofre_get(x->client, (struct cofre_bytes){next.data, next.size},
                          &options, &page)) == COFRE_OK) {
        size_t count = cofre_reply_kv_count(page);
        bool is_wanted = true, is_skipped = false;
        for (size_t i = 0; i < count && is_wanted; i++) {
            struct cofre_kv kv = cofre_reply_kv(page, i);
            struct slice name = slice_of(kv.key.data, kv.key.size);
            if ((is_skipped = slice_cmp(name, buf_slice(&next)) < 0)) {
                continue; /* the key is in the folder that was visited last */
            }
            const uint8_t *slash =
                n->has_folders
                    ? memchr(name.data + n->skip, '/', name.size - n->skip)
                    : NULL;
            name.size = slash ? (size_t)(slash + 1 - name.data) : name.size;
            next.size = 0;
            buf_append_slice(&next, name);
            if (slash) {
                next.data[next.size - 1]++; /* after all keys under it */
            } else {
                buf_append_byte(&next, 0);
            }
            is_wanted = n->visit(n->ctx, name);
        }
        has_more = is_wanted && count > 0 &&
                   CLI_MESSAGE(Pb__RangeResponse, page)->more;
        if (options.revision == 0) {
            options.revision = cofre_reply_header(page).revision;
        }
        options.limit = is_skipped ? PAGE_KEYS_MIN : 2 * options.limit;
        options.limit =
            options.limit < PAGE_KEYS_MAX ? options.limit : PAGE_KEYS_MAX;
        cofre_reply_free(page);
    }
    buf_release(&next);
    return code;
}

void cli_names_print(struct cli *x, struct slice name)
{
    Pb__KeyValue kv = PB__KEY_VALUE__INIT;
    kv.key = proto_binary(name);
    cli_print_simple_kv(x, &kv, true, false);
}
