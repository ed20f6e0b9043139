/*
 * The web console under /ui/: static files that were compressed at build time.
 * They use the node's API like any other client; the server only decides
 * whether the console offers changes. Two other paths have the status of
 * other members, and the load of the last minutes.
 */
#include <stdlib.h>
#include <ui/files.h>

#include "base/text.h"
#include "internal.h"

#define FOLDER "/ui/"

enum {
    STATUS_TIMEOUT_MS = 2000,
    QUERIES_MAX = 64, /* each takes a connection to another member */
};

struct console {
    struct node *node;
    struct recent *recent; /* NULL: --ui=off */
    uint32_t query_count;
};

/* Only scripts of this node run, and they connect only to this node. */
static const char policy[] =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
    "connect-src 'self'; base-uri 'none'; form-action 'none'; "
    "frame-ancestors 'none'";

static void answer_settings(const struct console *c, struct admin_request *rq)
{
    const char *ui = config_text(node_config(c->node), "ui");
    static const char *const headers[] = {"Content-Type", "application/json",
                                          "Cache-Control", "no-store", NULL};
    admin_reply(rq, 200, headers,
                slice_str(strcmp(ui, "write") == 0 ? "{\"writes\":true}\n"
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

static void console_answer_file(const struct console *c,
                                struct admin_request *rq, const char *method,
                                const char *path)
{
    static const char *const plain[] = {"Content-Type", ADMIN_TEXT, NULL};
    static const char *const there[] = {"Location", FOLDER, NULL};
    if (strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0) {
        admin_reply(rq, 405, plain, slice_str("Method Not Allowed\n"));
        return;
    }
    if (strcmp(path, "/ui") == 0) {
        admin_reply(rq, 307, there, slice_str(""));
        return;
    }
    const char *name = path + sizeof FOLDER - 1;
    name = *name ? name : "index.html";
    if (strcmp(name, "settings.json") == 0) {
        answer_settings(c, rq);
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

/* ---- the status of any member ----
 * A browser may reach only one member, because the members know each other by
 * names that it cannot resolve. */

struct console_query {
    struct console *console;
    struct admin_request *rq;
};

static void console_answer_json(struct admin_request *rq, int status,
                                struct slice json)
{
    admin_answer(rq, status, "application/json",
                 status == 200 ? json : slice_str("{}\n"));
}

/* While the node stops, `admin` responds to its requests itself. */
static void console_on_status(void *ctx, int err, int status,
                              const char *cluster_id, struct slice body)
{
    struct console_query *q = ctx;
    q->console->query_count--;
    if (!node_is_stopping(q->console->node)) {
        console_answer_json(q->rq, err == 0 && status == 200 ? 200 : 502, body);
    }
    free(q);
}

static void console_answer_status(struct console *c, struct admin_request *rq)
{
    struct node *n = c->node;
    const char *member = admin_parameter(rq, "member");
    const char *token = admin_header(rq, "Authorization");
    uint64_t id = 0;
    if (member == NULL || text_parse_u64(member, 10, &id) != 0) {
        admin_answer(rq, 400, ADMIN_TEXT,
                     slice_str("missing or invalid member parameter\n"));
    } else if (auth_is_on(node_auth(n)) &&
               api_user_of_token(node_api(n), token ? token : "").size == 0) {
        console_answer_json(rq, 401, slice_of(NULL, 0));
    } else if (id == node_id(n)) {
        struct buf body = BUF_INIT(ADMIN_BODY_MAX);
        node_status_json(n, &body);
        console_answer_json(rq, 200, buf_slice(&body));
        buf_release(&body);
    } else if (c->query_count == QUERIES_MAX) {
        console_answer_json(rq, 503, slice_of(NULL, 0));
    } else {
        struct console_query *q = mem_alloc(sizeof *q);
        *q = (struct console_query){c, rq};
        c->query_count++;
        if (!node_ask_member(n, members_find(node_members(n), id), "GET",
                             NODE_STATUS_PATH, NULL, slice_of(NULL, 0),
                             STATUS_TIMEOUT_MS, console_on_status, q)) {
            console_answer_json(rq, 404, slice_of(NULL, 0));
            c->query_count--;
            free(q);
        }
    }
}

/* ---- the feature ---- */

static bool console_serve(void *state, struct admin_request *rq,
                          const char *method, const char *path)
{
    struct console *c = state;
    if (c->recent == NULL ||
        (strcmp(path, "/ui") != 0 &&
         !slice_starts(slice_str(path), slice_str(FOLDER)))) {
        return false;
    }
    if (strcmp(path, FOLDER "status") == 0) {
        console_answer_status(c, rq);
    } else if (strcmp(path, FOLDER "recent.json") != 0) {
        console_answer_file(c, rq, method, path);
    } else if (admin_require_get(rq)) {
        struct buf body = BUF_INIT(ADMIN_BODY_MAX);
        recent_json(c->recent, &body);
        console_answer_json(rq, 200, buf_slice(&body));
        buf_release(&body);
    }
    return true;
}

static int console_configure(struct config *c, struct buf *why)
{
    return config_check_word(c, "ui", "read, write, off", why);
}

static int console_start(void *state)
{
    struct console *c = state;
    if (strcmp(config_text(node_config(c->node), "ui"), "off") != 0) {
        c->recent = recent_new();
    }
    return 0;
}

static void console_tick(void *state)
{
    struct console *c = state;
    if (c->recent && node_has_store(c->node)) {
        recent_tick(c->recent, c->node);
    }
}

static void console_close(void *state)
{
    struct console *c = state;
    free(c->recent);
}

const struct feature console_feature = {
    .state_bytes = sizeof(struct console),
    .configure = console_configure,
    .start = console_start,
    .tick = console_tick,
    .close = console_close,
    .serve_http = console_serve,
};
