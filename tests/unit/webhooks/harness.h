/* Hooks with a store and a watch hub, and with time and targets of the test. */
#ifndef HOOKS_TEST_HARNESS_H
#define HOOKS_TEST_HARNESS_H

#include "../store.h"

#include <openssl/hmac.h>

#include "base/text.h"
#include "proto/proto.h"
#include "proto/rpc.pb-c.h"
#include "watch/watch.h"
#include "webhooks/webhooks.h"

enum { POSTS_MAX = 8, LARGE = 200 << 10 };

static struct {
    struct test_store store;
    struct watch_hub *watch;
    struct hooks *hooks;
    uint64_t index, now_ms;
    bool leads;
    /* POSTs without a result. */
    struct {
        struct hook *hook;
        char *url, *body, *id, *signature, *authorization;
    } posts[POSTS_MAX];
    int count;
    struct buf saved; /* the last encoded Txn */
    int saves;
    bool keeps_saves; /* in `pending` */
    Pb__TxnRequest *pending[POSTS_MAX];
    int pending_count;
    const char *secret, *headers;
    uint32_t mark;
    int64_t omitted;
    char reports[200];
} f;

/* ---- callbacks ---- */

static char *header(const struct hooks_post *post, const char *name)
{
    for (int i = 0; post->headers[i]; i++) {
        size_t size = strlen(name);
        if (strncmp(post->headers[i], name, size) == 0) {
            return mem_strdup(post->headers[i] + size + 2);
        }
    }
    return mem_strdup("");
}

static void on_post(void *ctx, struct hook *hook, const struct hooks_post *post)
{
    assert_true(f.count < POSTS_MAX);
    f.posts[f.count].hook = hook;
    f.posts[f.count].url = mem_strdup(post->url);
    f.posts[f.count].id = header(post, "webhook-id");
    f.posts[f.count].signature = header(post, "webhook-signature");
    f.posts[f.count].authorization = header(post, "Authorization");
    f.posts[f.count++].body =
        mem_printf("%.*s", (int)post->body.size, (const char *)post->body.data);
}

static void forget(int i)
{
    free(f.posts[i].url);
    free(f.posts[i].body);
    free(f.posts[i].id);
    free(f.posts[i].authorization);
    free(f.posts[i].signature);
    f.count--;
    memmove(&f.posts[i], &f.posts[i + 1],
            (size_t)(f.count - i) * sizeof *f.posts);
}

static void on_cancel(void *ctx, struct hook *hook)
{
    for (int i = 0; i < f.count; i++) {
        if (f.posts[i].hook == hook) {
            forget(i);
            return;
        }
    }
    fail();
}

static void on_save(void *ctx, struct slice txn)
{
    f.saved.size = 0;
    buf_append_slice(&f.saved, txn);
    f.saves++;
    if (f.keeps_saves) {
        f.pending[f.pending_count++] =
            pb__txn_request__unpack(NULL, txn.size, txn.data);
    }
}

static bool on_secret(void *ctx, struct slice key, struct slice *ret)
{
    const char *secret = slice_eq_str(key, HOOKS_PREFIX "app") ? f.secret
                         : slice_eq_str(key, HOOKS_PREFIX "app" HOOKS_HEADERS)
                             ? f.headers
                             : NULL;
    *ret = slice_str(secret ? secret : "");
    return secret != NULL;
}

static uint32_t on_mark(void *ctx, int64_t revision)
{
    return f.mark;
}

static void on_omitted(void *ctx, const char *name, int64_t revision)
{
    f.omitted = revision;
}

static void on_nothing(void *ctx)
{
}

static void on_report(void *ctx, const char *name, const char *error)
{
    snprintf(f.reports, sizeof f.reports, "%s: %s", name,
             error ? error : "works");
}

static int set_up(void **state)
{
    memset(&f, 0, sizeof f);
    store_new(&f.store);
    const struct watch_config wc = {.mvcc = &f.store.mvcc,
                                    .response_bytes_max = 1 << 20};
    const struct hooks_callbacks callbacks = {.post = on_post,
                                              .cancel = on_cancel,
                                              .save = on_save,
                                              .secret = on_secret,
                                              .wake = on_nothing,
                                              .catch_up = on_nothing,
                                              .report = on_report,
                                              .mark = on_mark,
                                              .report_omitted = on_omitted};
    f.watch = watch_new(&wc);
    f.hooks = hooks_new(f.watch, &callbacks);
    f.leads = true;
    f.now_ms = 1000;
    buf_init(&f.saved, SIZE_MAX);
    return 0;
}

static int tear_down(void **state)
{
    hooks_free(f.hooks);
    assert_int_equal(f.count, 0);
    watch_free(f.watch);
    store_close(&f.store);
    buf_release(&f.saved);
    return 0;
}

/* ---- steps ---- */

static void begin(void)
{
    mvcc_begin(f.store.mvcc);
}

static void change(const char *key, struct slice value)
{
    struct mvcc_stat stat;
    int err = mvcc_stat(f.store.mvcc, slice_str(key), &stat);
    mvcc_put(f.store.mvcc, slice_str(key), value, 0, err ? NULL : &stat);
}

static void end(void)
{
    mvcc_end(f.store.mvcc, ++f.index, 1);
    watch_notify(f.watch);
}

static void put(const char *key, const char *value)
{
    begin();
    change(key, slice_str(value));
    end();
}

static void del(const char *key)
{
    begin();
    mvcc_delete_range(f.store.mvcc, slice_str(key), slice_str(""), false, NULL,
                      NULL, NULL);
    end();
}

static void compact(int64_t revision)
{
    int compacted = 0;
    begin();
    assert_int_equal(
        mvcc_compact(f.store.mvcc, revision, store_flushed, &compacted), 0);
    end();
    store_wait(&f.store, &compacted);
}

static void run_after(uint64_t ms)
{
    int err;
    f.now_ms += ms;
    hooks_run(f.hooks, f.leads ? f.store.mvcc : NULL, f.now_ms, 1700000000);
    while (watch_catch_up(f.watch, &err)) {
    }
    hooks_run(f.hooks, f.leads ? f.store.mvcc : NULL, f.now_ms, 1700000000);
}

static void expect(int i, const char *body)
{
    run_after(0);
    if (i >= f.count) {
        fail_msg("no POST, but wanted %s", body);
    }
    assert_string_equal(f.posts[i].body, body);
}

static void answer_with(int i, const struct hooks_result *result)
{
    struct hook *hook = f.posts[i].hook;
    forget(i);
    hooks_posted(hook, result);
    run_after(0);
}

static void answer(int i, int status)
{
    answer_with(i, &(struct hooks_result){
                       .status = status, .cause = "no answer", .location = ""});
}

/* Applies the last Txn, whose comparisons hold. */
static void apply_save(const char *key, const char *value)
{
    struct slice text = buf_slice(&f.saved);
    assert_non_null(memmem(text.data, text.size, key, strlen(key)));
    if (!memmem(text.data, text.size, value, strlen(value))) {
        fail_msg("%.*s", (int)text.size, (const char *)text.data);
    }
    put(key, value);
    run_after(0);
}

#define HOOK(prefix) "{\"prefix\":\"" prefix "\",\"url\":\"http://h/\"}"
#define PUT(key, revision, value)                                  \
    "{\"type\":\"put\",\"key\":\"" key "\",\"revision\":" revision \
    ",\"value\":\"" value "\"}"

#endif
