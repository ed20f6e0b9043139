/* Prefetching keys on other threads while the store changes. */
#include <sys/resource.h>

#include "../apply/fixture.h"
#include "server/member/node.h"
#include "server/member/parts.h"
#include "server/store/look_ahead.h"

enum { KEYS = 3000, ENTRIES = 100 };

static struct node n;
static struct fixture f;

static long page_faults;

int __wrap_getrusage(int who, struct rusage *ret_usage);
int __wrap_getrusage(int who, struct rusage *ret_usage)
{
    *ret_usage = (struct rusage){.ru_majflt = page_faults};
    return 0;
}

static int begin(void **state)
{
    fx_open(&f);
    for (int i = 0; i < KEYS; i++) {
        char key[16];
        snprintf(key, sizeof key, "k%06d", i);
        fx_put(&f, key, "value", 0);
    }
    store_flush(&f.store);
    page_faults = 50; /* the start has loaded the program */
    n = (struct node){.store = {.mvcc = f.store.mvcc, .apply = f.apply}};
    assert_int_equal(loop_new(&n.loop), 0);
    node_look_ahead_new(&n);
    return 0;
}

static int end(void **state)
{
    for (int i = 0; i < NODE_PREFETCHERS; i++) {
        struct node_prefetcher *l = &n.look_ahead.prefetchers[i];
        arena_release(&l->arena);
        buf_release(&l->keys);
        buf_release(&l->queued);
    }
    loop_free(n.loop);
    fx_stop(&f);
    return 0;
}

static struct bytes *put_entry(int key)
{
    char text[16];
    snprintf(text, sizeof text, "k%06d", key);
    Pb__PutRequest put = PB__PUT_REQUEST__INIT;
    put.key = fx_data(text);
    Pb__InternalRaftRequest r = PB__INTERNAL_RAFT_REQUEST__INIT;
    r.put = &put;
    struct bytes *b = bytes_new(pb__internal_raft_request__get_packed_size(&r));
    pb__internal_raft_request__pack(&r, b->data);
    return b;
}

static void look(int first)
{
    struct raft_entry entries[ENTRIES + 1] = {{.index = 1}};
    for (int i = 1; i <= ENTRIES; i++) {
        entries[i] =
            (struct raft_entry){.index = 1, .data = put_entry(first + i)};
    }
    const struct raft_ready ready = {.entries = entries,
                                     .entry_count = ENTRIES + 1};
    node_look_ahead(&n, &ready);
    for (int i = 1; i <= ENTRIES; i++) {
        bytes_unref(entries[i].data);
    }
}

static bool is_busy(void)
{
    bool busy = false;
    for (int i = 0; i < NODE_PREFETCHERS; i++) {
        busy |= n.look_ahead.prefetchers[i].is_busy;
    }
    return busy;
}

static void finish(void)
{
    while (is_busy()) {
        uv_run(loop_uv(n.loop), UV_RUN_ONCE);
    }
}

static void only_after_frequent_waits(void **state)
{
    struct node_look_ahead *a = &n.look_ahead;
    for (int tick = 0; tick < 20; tick++) {
        page_faults++;
        node_look_ahead_tick(&n);
    }
    look(0);
    assert_false(is_busy());
    page_faults += 2;
    a->pool_page_faults += 2;
    node_look_ahead_tick(&n);
    look(0);
    assert_true(is_busy());
    finish();
}

static void while_the_store_changes(void **state)
{
    struct node_look_ahead *a = &n.look_ahead;
    for (int round = 0; round < 20; round++) {
        a->left_ticks = 1;
        look(round * ENTRIES);
        fx_put(&f, "k000007", "changed", 0);
        store_flush(&f.store);
        uv_run(loop_uv(n.loop), UV_RUN_NOWAIT);
    }
    finish();
    assert_true(a->next >= 20 * ENTRIES - 1);
    assert_int_equal(fx_revision(&f), 1 + KEYS + 20);
}

/* Keys changed since the last flush are in memory, and need no prefetching. */
static void not_what_is_in_memory(void **state)
{
    for (int i = 1; i <= ENTRIES; i++) {
        char key[16];
        snprintf(key, sizeof key, "k%06d", i);
        fx_put(&f, key, "new", 0);
    }
    n.look_ahead.left_ticks = 1;
    look(0);
    assert_false(is_busy());
    assert_int_equal(n.look_ahead.next, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_after_frequent_waits, begin, end),
        cmocka_unit_test_setup_teardown(while_the_store_changes, begin, end),
        cmocka_unit_test_setup_teardown(not_what_is_in_memory, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
