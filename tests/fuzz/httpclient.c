/*
 * A URL, and on further lines HTTPS_PROXY and NO_PROXY. No part of a request
 * that is made from them may contain a line end of its own.
 */
#include <stdlib.h>

#include "base/mem.h"
#include "fuzz.h"
#include "httpclient/internal.h"

static void run(struct slice input)
{
    char *text = mem_printf("%.*s", (int)input.size, (const char *)input.data);
    char *rest = text, *url = strsep(&rest, "\n"), *proxy = strsep(&rest, "\n");
    struct httpclient_target t;
    struct net_address address;
    struct buf header = BUF_INIT(SIZE_MAX);
    if (httpclient_parse_url(url, &t) == NULL) {
        CHECK(t.path[0] == '/' && !strpbrk(t.path, " \r\n"));
        CHECK(!strpbrk(t.host, " \r\n") && t.address.port);
        /* A longer list excludes no host less. */
        CHECK(httpclient_is_direct(rest ? rest : "", &t.address) ||
              !httpclient_is_direct("", &t.address));
    }
    if (proxy && httpclient_parse_proxy(proxy, &address, &header) == NULL) {
        CHECK(header.size == 0 ||
              strcspn(buf_text(&header), "\r\n") == header.size - 2);
    }
    buf_release(&header);
    free(text);
}

const struct fuzz_target fuzz_target = {
    .run = run, .edges_per_byte = 2000, .heap_per_byte = 100};
