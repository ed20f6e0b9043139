/* The read index that precedes each POST of a webhook. */
#include "../test.h"

#include "base/err.h"
#include "httpclient/httpclient.h"
#include "server/member/node.h"
#include "webhooks/webhooks.h"

static struct hooks_callbacks callbacks;
static struct replica_read *pending_read;
static struct raft_status status;
static int posts;
static struct config config;
static struct node node = {.config = &config};
static void *state_of_hooks;

extern const struct feature webhooks_feature;

const char *__wrap_config_text(const struct config *c, const char *flag);
const char *__wrap_config_text(const struct config *c, const char *flag)
{
    return "any";
}

struct hooks *__wrap_hooks_new(struct watch_hub *watch,
                               const struct hooks_callbacks *c);
struct hooks *__wrap_hooks_new(struct watch_hub *watch,
                               const struct hooks_callbacks *c)
{
    callbacks = *c;
    return NULL;
}

void __wrap_replica_read(struct replica *r, struct replica_read *read);
void __wrap_replica_read(struct replica *r, struct replica_read *read)
{
    pending_read = read;
}

void __wrap_api_use_reserved_keys(struct api *a);
void __wrap_api_use_reserved_keys(struct api *a)
{
}

const struct raft_status *__wrap_replica_status(const struct replica *r);
const struct raft_status *__wrap_replica_status(const struct replica *r)
{
    return &status;
}

struct httpclient_call *
__wrap_httpclient_send(struct httpclient *c,
                       const struct httpclient_request *request);
struct httpclient_call *
__wrap_httpclient_send(struct httpclient *c,
                       const struct httpclient_request *request)
{
    posts++;
    return NULL;
}

static int begin_post(void **state)
{
    const struct hooks_post post = {.url = "http://127.0.0.1/"};
    posts = 0;
    status = (struct raft_status){.role = RAFT_LEADER};
    assert_int_equal(loop_new(&node.loop), 0);
    state_of_hooks = mem_zalloc(webhooks_feature.state_bytes);
    *(struct node **)state_of_hooks = &node;
    assert_int_equal(webhooks_feature.start(state_of_hooks), 0);
    callbacks.post(callbacks.ctx, NULL, &post);
    return 0;
}

static int cancel_post(void **state)
{
    callbacks.cancel(callbacks.ctx, NULL);
    webhooks_feature.close(state_of_hooks);
    free(state_of_hooks);
    loop_free(node.loop);
    return 0;
}

static void end_read(int err)
{
    struct replica_read *read = pending_read;
    assert_non_null(read);
    pending_read = NULL;
    read->done(read, err);
}

static void test_failed_read_is_repeated(void **state)
{
    end_read(ERR_LEADER_CHANGED);
    end_read(ERR_TIMEOUT);
    assert_int_equal(posts, 0);
    end_read(0);
    assert_int_equal(posts, 1);
}

static void test_former_leader_does_not_post(void **state)
{
    status.role = RAFT_FOLLOWER;
    end_read(0);
    assert_int_equal(posts, 0);
}

static void test_stopping_member_does_not_read_again(void **state)
{
    end_read(ERR_CLOSED);
    assert_null(pending_read);
    assert_int_equal(posts, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_failed_read_is_repeated,
                                        begin_post, cancel_post),
        cmocka_unit_test_setup_teardown(test_former_leader_does_not_post,
                                        begin_post, cancel_post),
        cmocka_unit_test_setup_teardown(
            test_stopping_member_does_not_read_again, begin_post, cancel_post),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
