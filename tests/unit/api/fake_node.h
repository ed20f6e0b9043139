/* The member of features/feature.h, made of the fakes. A test defines
 * TESTED_FEATURE first, and uses feature_begin() and feature_end(). */
#ifndef TESTS_UNIT_API_FAKE_NODE_H
#define TESTS_UNIT_API_FAKE_NODE_H

#include <unistd.h>

#include "fakes.h"
#include "features/feature.h"

enum { FAKE_ASKED_MAX = 256 };

extern const struct feature TESTED_FEATURE;

static struct node {
    struct config config;
    struct loop *loop;
    void *state;
    const char *(*flag)(const char *name); /* NULL: all are empty */
    /* The requests to other members, in order. */
    struct {
        peer_fetch_done *done;
        void *ctx;
    } asked[FAKE_ASKED_MAX];
    int asked_count;
} node;

const struct config *node_config(const struct node *n)
{
    return &n->config;
}
const char *config_text(const struct config *c, const char *flag)
{
    return node.flag ? node.flag(flag) : "";
}
bool config_is_on(const struct config *c, const char *flag)
{
    return true;
}
struct loop *node_loop(const struct node *n)
{
    return n->loop;
}
uint64_t node_id(const struct node *n)
{
    return fake.status.id;
}
const char *node_directory(const struct node *n)
{
    return ".";
}
bool node_is_stopping(const struct node *n)
{
    return true; /* so that no feature starts work of its own */
}
bool node_has_store(const struct node *n)
{
    return true;
}
struct replica *node_replica(const struct node *n)
{
    return NULL;
}
const struct members *node_members(const struct node *n)
{
    return &fake.members;
}
struct mvcc *node_mvcc(const struct node *n)
{
    return fake.store.mvcc;
}
struct auth *node_auth(const struct node *n)
{
    return apply_auth(fake.apply);
}
const struct limits *node_limits(const struct node *n)
{
    return apply_limits(fake.apply);
}
struct api *node_api(const struct node *n)
{
    return fake.api;
}
const struct lineage *node_lineage(struct node *n)
{
    static const struct lineage none;
    return &none;
}
const struct times *node_times(struct node *n)
{
    return NULL;
}
struct peer_exchange *node_ask_member(struct node *n, const struct member *m,
                                      const char *method, const char *path,
                                      const char *content_type,
                                      struct slice body, uint64_t timeout_ms,
                                      peer_fetch_done *done, void *ctx)
{
    assert_true(n->asked_count < FAKE_ASKED_MAX);
    n->asked[n->asked_count].done = done;
    n->asked[n->asked_count++].ctx = ctx;
    return (struct peer_exchange *)n;
}

/* Ends the request with this number; an empty body stands for no response. */
static inline void fake_member_answers(int at, struct slice body)
{
    node.asked[at].done(node.asked[at].ctx, body.size ? 0 : ERR_TIMEOUT,
                        body.size ? 200 : 0, "", body);
}

static const struct api_rpc *rpcs_of_other_features;

static inline int feature_begin(void **state)
{
    const struct feature *f = &TESTED_FEATURE;
    world_new(state);
    node.config.election_timeout_ms = fake.api->config.election_timeout_ms;
    node.asked_count = 0;
    assert_int_equal(loop_new(&node.loop), 0);
    node.state = mem_zalloc(f->state_bytes);
    *(struct node **)node.state = &node;
    if (f->rpcs) {
        api_add_rpcs(fake.api, f->rpcs, node.state);
    }
    if (rpcs_of_other_features) {
        api_add_rpcs(fake.api, rpcs_of_other_features, NULL);
    }
    fake.methods = api_methods(fake.api, &fake.method_count);
    return (f->open && f->open(node.state)) || f->start(node.state);
}

/* Tests may call it early, to see what the feature has left behind. */
static inline void feature_close(void)
{
    if (node.state) {
        api_remove_hooks(fake.api);
        TESTED_FEATURE.close(node.state);
        free(node.state);
        node.state = NULL;
        unlink("callers"); /* the next test begins with revision 1 again */
    }
}

static inline int feature_end(void **state)
{
    feature_close();
    loop_free(node.loop);
    return world_free(state);
}

#define FEATURE_TEST(name) \
    cmocka_unit_test_setup_teardown(name, feature_begin, feature_end)

#endif
