/* Keeps the keys of --register: lease, put, and both again after an outage. */
#include <stdlib.h>

#include "base/mem.h"
#include "run.h"

enum { RETRY_MS = 1000 };

struct run_registration {
    struct cli *x;
    char **pairs;
    size_t count;
    int64_t ttl_s;
    struct cofre_session *session;
    struct cofre_task *put; /* NULL: none is pending */
    struct timer *retry;
    bool is_registered;
    bool has_succeeded; /* once; from then on a failure is retried */
    const char *error;  /* the first attempt has failed with this text */
};

static void run_register_fail(struct run_registration *r, int code,
                              const char *text)
{
    cofre_cancel(r->put);
    r->put = NULL;
    if (!r->has_succeeded) {
        r->error = cli_format_error(code, text, &r->x->flags.arena);
        cofre_stop(r->x->client);
        return;
    }
    if (r->is_registered) {
        fprintf(stderr,
                "Warning: the registered keys were lost (%s) and will be "
                "registered again\n",
                text);
    }
    r->is_registered = false;
    timer_start(r->retry, RETRY_MS, 0);
}

static void run_register_on_put(void *ctx, const struct cofre_result *result)
{
    struct run_registration *r = ctx;
    r->put = NULL;
    if (result->code != COFRE_OK) {
        run_register_fail(r, result->code, result->text);
        return;
    }
    r->is_registered = r->has_succeeded = true;
    cofre_stop(r->x->client);
}

static void run_register_on_session(void *ctx, int code, const char *text)
{
    struct run_registration *r = ctx;
    if (code != COFRE_OK) {
        run_register_fail(r, code, text);
        return;
    }
    struct cofre_txn *t = cofre_txn_new();
    for (size_t i = 0; i < r->count; i++) {
        size_t size = strcspn(r->pairs[i], "=");
        cofre_txn_put(t, true, (struct cofre_bytes){r->pairs[i], size},
                      COFRE_STR(r->pairs[i] + size + 1),
                      cofre_session_lease(r->session));
    }
    r->put = cofre_txn_commit_async(r->x->client, t, run_register_on_put, r);
    cofre_txn_free(t);
}

static void run_register_begin(void *ctx)
{
    struct run_registration *r = ctx;
    cofre_session_free(r->session);
    r->session =
        cofre_session_new(r->x->client, r->ttl_s, run_register_on_session, r);
}

struct run_registration *run_register(struct cli *x, char **pairs, size_t count,
                                      int64_t ttl_s)
{
    struct run_registration *r = mem_zalloc(sizeof *r);
    *r = (struct run_registration){
        .x = x, .pairs = pairs, .count = count, .ttl_s = ttl_s};
    r->retry = timer_new(cofre_loop(x->client), run_register_begin, r);
    /* A session waits for a server without a limit, and a call does not. */
    cli_check_call(x, cofre_lease_time_to_live(x->client, 0, NULL, NULL));
    run_register_begin(r);
    while (!r->has_succeeded && !r->error) {
        cofre_run(x->client);
    }
    if (r->error) {
        cli_exit(CLI_EXIT_ERROR, "%s", r->error);
    }
    return r;
}

void run_unregister(struct run_registration *r)
{
    if (r) {
        cofre_cancel(r->put);
        cofre_session_free(r->session);
        timer_free(r->retry);
        free(r);
    }
}
