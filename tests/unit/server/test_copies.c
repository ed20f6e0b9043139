/* The copy of the member list, for a member that --initial-cluster lacks. */
#include "../test.h"

#include "server/lifecycle/internal.h"
#include "server/member/node.h"
#include "server/store/store.h"

enum { FIRST = 1, SELF = 2, SUCCESSOR = 3 };

static char own_url[] = "http://b:2380";
static struct config config = {
    .initial_cluster = "a=http://a:2380",
    .initial_cluster_token = "token",
    .initial_cluster_state = "existing",
    .initial_advertise_peer_urls = {.urls = {own_url}, .count = 1},
};

__typeof__(loop_offload) __wrap_loop_offload;
void __wrap_loop_offload(struct loop *l, void (*work)(void *ctx),
                         void (*done)(void *ctx), void *ctx)
{
    work(ctx);
    done(ctx);
}

static void put(struct members *ms, uint64_t id, char *url)
{
    members_put(
        ms, &(struct member){
                .id = id, .name = "", .peer_urls = &url, .peer_url_count = 1});
}

static void save_list(struct node *n, uint64_t id)
{
    *n = (struct node){
        .config = &config, .id = id, .paths.member_list = "members"};
    put(&n->members, FIRST, "http://a:2380");
    put(&n->members, id, own_url);
    node_copies_save(n);
}

/* If it loses its store before it exits, only a peer can report the removal. */
static void removed_member_keeps_its_peers(void **state)
{
    static struct node n;
    struct members read;
    save_list(&n, SELF);
    members_remove(&n.members, SELF);
    node_copies_save(&n);
    node_copies_read_members(&n, &read);
    assert_non_null(members_find(&read, FIRST));
    members_release(&read);
}

/* The power has failed after the new list was written, but before the state. */
static void interrupted_replacement_is_resumed(void **state)
{
    static struct node n;
    save_list(&n, SUCCESSOR);
    n.id = SELF;
    n.state.phase = LIFECYCLE_REQUESTED;
    assert_int_equal(loop_new(&n.loop), 0);
    struct replace_attempt *a = replacement_begin(&n, "waiting");
    assert_non_null(a);
    assert_int_equal(n.state.member_id, SUCCESSOR);
    replacement_end(a);
    loop_free(n.loop);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(removed_member_keeps_its_peers),
        cmocka_unit_test(interrupted_replacement_is_resumed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
