/* The order in which the proxy lets waiting calls through. */
#include "../test.h"

#include "proxy/internal.h"

enum { FLOOD = 50 };

struct grpc_call {
    const char *address, *token;
    void *meter;
    bool is_held;
    struct grpc_charge charge;
};

static struct proxy proxy;
static struct arena arena;
static struct grpc_call *resumed;

const struct grpc_method *grpc_call_method(const struct grpc_call *c)
{
    static const struct grpc_method range = {.path = RPC_OF_KV "Range"};
    return &range;
}
struct slice grpc_call_find(const struct grpc_call *c, struct slice key)
{
    return slice_str(slice_eq_str(key, "token") ? c->token : "");
}
struct slice grpc_call_address(const struct grpc_call *c)
{
    return slice_str(c->address);
}
struct arena *grpc_call_arena(struct grpc_call *c)
{
    return &arena;
}
void grpc_call_set_meter(struct grpc_call *c, void *meter)
{
    c->meter = meter;
}
void *grpc_call_meter(const struct grpc_call *c)
{
    return c->meter;
}
bool grpc_call_alive(const struct grpc_call *c)
{
    return true;
}
struct grpc_call *grpc_call_ref(struct grpc_call *c)
{
    return c;
}
void grpc_call_unref(struct grpc_call *c)
{
}
struct grpc_charge *grpc_call_charge(struct grpc_call *c)
{
    return &c->charge;
}
void grpc_call_hold(struct grpc_call *c)
{
    c->is_held = true;
}
void grpc_call_resume(struct grpc_call *c)
{
    c->is_held = false;
    resumed = c;
}

/* Returns how many calls of a flood end before a later call may begin. */
static int calls_ahead_of(struct grpc_call later, struct grpc_call flooding)
{
    struct grpc_call flood[FLOOD];
    assert_int_equal(loop_new(&proxy.loop), 0);
    arena_init(&arena);
    proxy_admission_open(&proxy);
    proxy.budget.unit = 1; /* room for one call at a time */
    for (int i = 0; i < FLOOD; i++) {
        flood[i] = flooding;
        proxy_admission_intercept(&proxy, &flood[i]);
    }
    proxy_admission_intercept(&proxy, &later);
    int count = 0;
    for (resumed = &flood[0]; later.is_held; count++) {
        proxy_admission_release(&proxy, resumed);
        /* A delay would be postponed again and again by further calls. */
        resumed = NULL;
        uv_run(loop_uv(proxy.loop), UV_RUN_NOWAIT);
        assert_non_null(resumed);
    }
    proxy_admission_close(&proxy);
    loop_free(proxy.loop);
    arena_release(&arena);
    return count;
}

static void proxy_clients_take_turns_by_token_or_address(void **state)
{
    const struct grpc_call ann = {"10.0.0.1", "ann"}, ben = {"10.0.0.1", "ben"};
    const struct grpc_call near = {"10.0.0.1", ""}, far = {"10.0.0.2", ""};
    const struct grpc_call ann_afar = {"10.0.0.2", "ann"};
    assert_int_equal(calls_ahead_of(ben, ann), 2);
    assert_int_equal(calls_ahead_of(far, near), 2);
    assert_int_equal(calls_ahead_of(ann_afar, ann), FLOOD);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(proxy_clients_take_turns_by_token_or_address)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
