/* Waits of a start that does not serve yet: synchronous HTTP requests to other
 * members, and pauses. Each runs the event loop until its end. */
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "boot.h"
#include "server/peers/fetch.h"

enum { ASK_TIMEOUT_MS = 10000, ANSWER_BYTES_MAX = 1 << 20 };

/* SIGTERM and SIGINT abort a start that is waiting. It has nothing to close. */
void boot_run_loop(struct node *n)
{
    loop_run(n->loop);
    if (n->signal) {
        exit(loop_exit_by_signal(n->signal));
    }
}

static void boot_ask_pause_over(void *ctx)
{
    struct node *n = ctx;
    loop_stop(n->loop);
}

void boot_pause(struct node *n, uint64_t ms)
{
    struct timer *timer = timer_new(n->loop, boot_ask_pause_over, n);
    timer_start(timer, ms, 0);
    boot_run_loop(n);
    timer_free(timer);
}

struct boot_request {
    struct loop *loop;
    struct boot_response *answer;
    int err;
};

static void boot_ask_answered(void *ctx, int err, int status,
                              const char *cluster_id, struct slice body)
{
    struct boot_request *q = ctx;
    q->err = err;
    q->answer->status = status;
    q->answer->cluster_id = strtoull(cluster_id, NULL, 16);
    buf_append_slice(&q->answer->body, body);
    loop_stop(q->loop);
}

int boot_fetch(struct node *n, const char *at, const char *method,
               const char *path, const char *json, struct boot_response *ret)
{
    struct url url;
    struct boot_request q = {.loop = n->loop, .answer = ret};
    *ret = (struct boot_response){0};
    buf_init(&ret->body, ANSWER_BYTES_MAX);
    int err = url_parse(at, &url);
    if (err) {
        return err;
    }
    node_fetch(n, &url, method, path, json ? "application/json" : NULL,
               json ? slice_str(json) : (struct slice){NULL, 0}, ASK_TIMEOUT_MS,
               boot_ask_answered, &q);
    boot_run_loop(n);
    return q.err ? q.err : ret->status != 200 ? ERR_UNAVAILABLE : 0;
}
