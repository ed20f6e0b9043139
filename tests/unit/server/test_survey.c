/* When the survey has the reports for a verdict. */
#include "../test.h"

#include "base/err.h"
#include "server/member/node.h"
#include "server/peers/fetch.h"
#include "server/survey/state.h"
#include "server/survey/survey.h"

enum { SELF = 1, OTHER = 2 };

static uint64_t connected_ms;
static peer_fetch_done *fetch_done;
static void *fetch_ctx;

__typeof__(loop_now_ms) __wrap_loop_now_ms;
uint64_t __wrap_loop_now_ms(const struct loop *l)
{
    return 5000;
}

__typeof__(peer_get_stats) __wrap_peer_get_stats;
uint32_t __wrap_peer_get_stats(const struct peers *peers,
                               struct peer_stats *ret, uint32_t count_max)
{
    *ret = (struct peer_stats){
        .id = OTHER, .active = true, .active_since_ms = connected_ms};
    return 1;
}

__typeof__(node_fetch) __wrap_node_fetch;
struct peer_exchange *__wrap_node_fetch(struct node *n, const struct url *url,
                                        const char *method, const char *path,
                                        const char *type, struct slice body,
                                        uint64_t timeout_ms,
                                        peer_fetch_done *done, void *ctx)
{
    fetch_done = done;
    fetch_ctx = ctx;
    return NULL;
}

/* A new connection drops the peer's report. A verdict without that report would
 * miss the broken links that only this peer sees. */
static void verdict_waits_for_a_dropped_report(void **state)
{
    static struct node_survey survey;
    static struct node n = {.id = SELF, .survey = &survey};
    char *url = "http://b:2380";
    members_put(&n.members, &(struct member){.id = OTHER,
                                             .name = "",
                                             .peer_urls = &url,
                                             .peer_url_count = 1});
    uint64_t refresh = node_survey_refresh(&n);
    for (connected_ms = 1000; connected_ms <= 2000; connected_ms += 1000) {
        assert_false(node_survey_has(&n, refresh));
        fetch_done(fetch_ctx, 0, 204, NULL, slice_str(""));
        assert_true(node_survey_has(&n, refresh));
    }
}

__typeof__(replica_has_leader) __wrap_replica_has_leader;
bool __wrap_replica_has_leader(struct replica *r)
{
    return true;
}

static void smaller_quota_does_not_speak_for_the_cluster(void **state)
{
    static struct node_survey survey;
    static struct config config = {.quota_backend_bytes = 4};
    static struct node n = {.id = SELF, .survey = &survey, .config = &config};
    static Pbf__Space store;
    static Pbf__Report report = {.store = &store};
    char *url = "http://b:2380";
    for (uint64_t id = SELF; id <= OTHER; id++) {
        members_put(&n.members, &(struct member){.id = id,
                                                 .name = "",
                                                 .peer_urls = &url,
                                                 .peer_url_count = 1});
    }
    connected_ms = 1000;
    assert_int_equal(node_survey_check_quota(&n), ERR_AGAIN);
    fetch_done(fetch_ctx, 0, 204, NULL, slice_str(""));
    assert_int_equal(node_survey_check_quota(&n), 0);
    survey.peers[0]->report = &report;
    store.limit_bytes = 4;
    assert_int_equal(node_survey_check_quota(&n), 0);
    store.limit_bytes = 64;
    assert_int_equal(node_survey_check_quota(&n), ERR_MISMATCH);
    survey.peers[0]->report = NULL;
    survey.peers[0]->has_failed = true;
    assert_int_equal(node_survey_check_quota(&n), ERR_MISMATCH);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(verdict_waits_for_a_dropped_report),
        cmocka_unit_test(smaller_quota_does_not_speak_for_the_cluster),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
