/*
 * The web console below /ui/: static files that were compressed at build time.
 * They use the node's API like any other client; the server only decides
 * whether the console offers changes. Two other paths are in route.c: the
 * status of other members, and the load of the last minutes.
 */
#include <string.h>
#include <ui/files.h>

#include "internal.h"

#define FOLDER "/ui/"

/* Only scripts of this node run, and they connect only to this node. */
static const char policy[] =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
    "connect-src 'self'; base-uri 'none'; form-action 'none'; "
    "frame-ancestors 'none'";

bool admin_page_is_wanted(const struct admin_request *rq)
{
    return rq->admin->config.page && !rq->head.is_metrics_only &&
           strcmp(rq->path, ADMIN_MEMBER_PATH) != 0 &&
           strcmp(rq->path, ADMIN_RECENT_PATH) != 0 &&
           (strcmp(rq->path, "/ui") == 0 ||
            strncmp(rq->path, FOLDER, sizeof FOLDER - 1) == 0);
}

static void answer_settings(struct admin_request *rq)
{
    static const char *const headers[] = {"Content-Type", "application/json",
                                          "Cache-Control", "no-store", NULL};
    admin_reply(rq, 200, headers,
                slice_str(rq->admin->config.page == ADMIN_PAGE_WRITES
                              ? "{\"writes\":true}\n"
                              : "{\"writes\":false}\n"));
}

static void answer_file(struct admin_request *rq, size_t i)
{
    const char *const headers[] = {"Content-Type",
                                   ui_files[i].type,
                                   "Content-Encoding",
                                   "gzip",
                                   "Content-Security-Policy",
                                   policy,
                                   "X-Content-Type-Options",
                                   "nosniff",
                                   "Referrer-Policy",
                                   "no-referrer",
                                   "Cache-Control",
                                   "no-cache",
                                   NULL};
    admin_reply(rq, 200, headers, slice_of(ui_files[i].data, ui_files[i].size));
}

void admin_page_answer(struct admin_request *rq)
{
    static const char *const plain[] = {"Content-Type", ADMIN_TEXT, NULL};
    static const char *const there[] = {"Location", FOLDER, NULL};
    if (strcmp(rq->head.method, "GET") != 0 &&
        strcmp(rq->head.method, "HEAD") != 0) {
        admin_reply(rq, 405, plain, slice_str("Method Not Allowed\n"));
        return;
    }
    if (strcmp(rq->path, "/ui") == 0) {
        admin_reply(rq, 307, there, slice_str(""));
        return;
    }
    const char *name = rq->path + sizeof FOLDER - 1;
    name = *name ? name : "index.html";
    if (strcmp(name, "settings.json") == 0) {
        answer_settings(rq);
        return;
    }
    for (size_t i = 0; i < sizeof ui_files / sizeof *ui_files; i++) {
        if (strcmp(name, ui_files[i].name) == 0) {
            answer_file(rq, i);
            return;
        }
    }
    admin_reply(rq, 404, plain, slice_str("404 page not found\n"));
}
