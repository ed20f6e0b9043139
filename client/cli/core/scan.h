/* Reads all keys of a range, in pages of one revision. */
#ifndef CLIENT_CLI_SCAN_H
#define CLIENT_CLI_SCAN_H

#include "cli/cli.h"

/* Some MiB of consecutive keys. Zeroed before its first use. */
struct cli_page {
    struct cofre_kv *kvs;
    size_t count;
    bool has_more;          /* keys may follow; then `count` is not 0 */
    int64_t store_revision; /* the newest one when the page was read */
    /* private to scan.c: */
    struct arena arena;
    size_t capacity;
    int64_t limit; /* keys in a Range; 0: RangeStream is used */
};

/* Replaces the page by the keys from `first` on, at `revision` or, with 0, at
 * page->store_revision. An empty `end` names one key. Returns a code of
 * cofre.h. */
int cli_page_read(struct cli_page *page, struct cofre *c,
                  struct cofre_bytes first, struct cofre_bytes end,
                  int64_t revision);
/* Sets `ret` to the key that follows a page with keys. */
void cli_page_next(const struct cli_page *page, struct buf *ret);
void cli_page_release(struct cli_page *page);

struct cli_scan {
    struct cli *x;
    struct cofre *client;
    const char *prefix;
    int64_t revision; /* 0: the newest; cli_scan() sets it */
    /* Called for each key in order; `kv` is valid during the call. */
    void (*visit)(void *ctx, const struct cofre_kv *kv);
    void *ctx;
};

/* Exits the process after an error. */
void cli_scan(struct cli_scan *s);
/* True if a key belongs to a hook, and `prefix` is not that of the hooks. Such
 * a key is no configuration: in another cluster it would post each change a
 * second time. */
bool cli_is_hook_below(struct slice key, const char *prefix);
/* The number of keys with a prefix; 0 after an error, which the following calls
 * report. */
uint64_t cli_count_keys(struct cofre *c, const char *prefix);

#endif
