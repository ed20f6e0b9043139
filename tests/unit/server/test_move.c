/* A member whose entry in the member list was overwritten by a copy of it. */
#include "../test.h"

#include "proto/internal.pb-c.h"
#include "server/member/node.h"
#include "server/membership/publish.h"
#include "server/neighbours/neighbours.h"
#include "server/peers/fetch.h"

static char own_peer[] = "http://10.0.0.1:2380";
static char own_client[] = "http://10.0.0.1:2379";
static char *copy_peer[] = {"http://10.0.0.2:2380"};
static char *copy_client[] = {"http://10.0.0.2:2379"};
static struct config config = {.name = "m1"};
static struct node node;
static struct replica_proposal *pending;

void __wrap_replica_propose(struct replica *r, struct replica_proposal *p);
void __wrap_replica_propose(struct replica *r, struct replica_proposal *p)
{
    assert_null(pending);
    pending = p;
}

bool __wrap_replica_has_leader(const struct replica *r);
bool __wrap_replica_has_leader(const struct replica *r)
{
    return true;
}

void __wrap_api_set_caught_up(struct api *a);
void __wrap_api_set_caught_up(struct api *a)
{
}

/* The request to the listed peer URL stays unanswered. */
bool __wrap_node_get(struct node *n, const char *peer_url, const char *path,
                     uint64_t timeout_ms, peer_fetch_done *done, void *ctx);
bool __wrap_node_get(struct node *n, const char *peer_url, const char *path,
                     uint64_t timeout_ms, peer_fetch_done *done, void *ctx)
{
    return true;
}

static void apply_pending(void)
{
    struct replica_proposal *p = pending;
    assert_non_null(p);
    Pb__InternalRaftRequest *rq =
        pb__internal_raft_request__unpack(NULL, p->data->size, p->data->data);
    const Pbm__Attributes *a = rq->cluster_member_attr_set->member_attributes;
    members_set_attributes(&node.members, node.id, a->name, a->client_urls,
                           (uint32_t)a->n_client_urls);
    pb__internal_raft_request__free_unpacked(rq, NULL);
    bytes_unref(p->data);
    pending = NULL;
    p->done(p, 0);
}

static int publish(void **state)
{
    config.initial_advertise_peer_urls =
        (struct url_list){.urls = {own_peer}, .count = 1};
    config.advertise_client_urls =
        (struct url_list){.urls = {own_client}, .count = 1};
    node =
        (struct node){.config = &config, .id = 1, .cluster_version = "3.7.0"};
    members_put(&node.members,
                &(struct member){.id = node.id,
                                 .name = "",
                                 .peer_urls = (char *[]){own_peer},
                                 .peer_url_count = 1});
    node_publish_start(&node);
    apply_pending();
    return 0;
}

static int release(void **state)
{
    node_publish_stop(&node);
    members_release(&node.members);
    return 0;
}

static void test_name_and_client_urls_are_restored_once(void **state)
{
    members_set_attributes(&node.members, node.id, "copy", copy_client, 1);
    node_move_tick(&node);
    node_move_tick(&node);
    apply_pending();
    const struct member *self = members_find(&node.members, node.id);
    assert_string_equal(self->name, "m1");
    assert_string_equal(self->client_urls[0], own_client);
    node_move_tick(&node);
    assert_null(pending);
}

static void test_copy_at_the_listed_url_keeps_its_name(void **state)
{
    members_put(&node.members, &(struct member){.id = node.id,
                                                .name = "copy",
                                                .peer_urls = copy_peer,
                                                .peer_url_count = 1});
    node_move_tick(&node);
    assert_null(pending);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, publish, release)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_name_and_client_urls_are_restored_once),
        TEST(test_copy_at_the_listed_url_keeps_its_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
