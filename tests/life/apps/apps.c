/* The course of a run with applications, and the settings that it draws. */
#include "apps.h"

#include <sys/param.h>

#include "base/file.h"

enum {
    STORM_MS_MIN = 20 * SECOND,
    STORM_MS_MAX = 90 * SECOND,
    REPAIR_MS = 180 * SECOND,
    REPAIR_REQUESTS = 40, /* to the share */
    SERVED_MS = 20 * SECOND,
    LEAVE_MS = 120 * SECOND,
};

struct app *app;
struct workload workload;

static void app_on_due(void *ctx)
{
    struct app *a = ctx;
    if (a->wake_ms <= world.now_ms) {
        a->wake_ms = UINT64_MAX;
        app = a;
        coroutine_resume(&a->coroutine);
        app = NULL;
    }
}

void app_wait(uint64_t until_ms)
{
    app->wake_ms = until_ms;
    life_after(until_ms - world.now_ms, NULL, app_on_due, app);
    coroutine_yield();
}

void app_wake(struct app *a)
{
    if (a->wake_ms != UINT64_MAX && a->wake_ms > world.now_ms) {
        a->wake_ms = world.now_ms;
        life_after(0, NULL, app_on_due, a);
    }
}

void app_sleep(uint64_t ms)
{
    for (uint64_t until_ms = world.now_ms + ms; world.now_ms < until_ms;) {
        app_wait(workload.is_leaving ? until_ms = world.now_ms + 1
                                     : MIN(until_ms, world.now_ms + SECOND));
    }
}

const char *app_text(ProtobufCBinaryData bytes)
{
    return arena_printf(&app->arena, "%.*s", (int)bytes.len,
                        (const char *)bytes.data);
}

static void app_main(void)
{
    while (!workload.is_leaving) {
        app->step(app->state);
        arena_reset(&app->arena);
        app_sleep(1 + life_pick(app->pause_ms_max));
    }
    workload.app_count--;
}

struct app *app_start(const char *name, const char *user, uint64_t pause_ms_max,
                      void (*step)(void *state), void *state)
{
    struct app *a = mem_alloc(sizeof *a);
    *a = (struct app){mem_printf("%s%" PRIu32, name, workload.app_count++),
                      user, step, state, pause_ms_max};
    a->next_host = (uint32_t)life_pick(world.host_count);
    arena_init(&a->arena);
    coroutine_init(&a->coroutine, app_main);
    life_after(0, NULL, app_on_due, a);
    return a;
}

static char *apps_write_file(const char *name, const char *text)
{
    char *path = mem_printf("%s/%s", world.dir, name);
    REQUIRE(file_put(path, slice_str(text)) == 0);
    return path;
}

static void apps_draw_settings(void)
{
    static const char users[] =
        "users:\n"
        "  root: {password-file: password}\n"
        "  light: {password-file: password, roles: [light]}\n"
        "  heavy: {password-file: password, roles: [heavy]}\n"
        "roles:\n"
        "  light:\n"
        "    - {access: readwrite, prefix: kv/}\n"
        "    - {access: readwrite, key: queue/, range-end: queue0}\n"
        "  heavy:\n"
        "    - {access: readwrite, prefix: heavy/}\n";
    char **flag = world.flags;
    /* Most thresholds are fractions of the memory. The rare large runs reach
     * the others. */
    world.memory_bytes = life_pick(1000) ? UINT64_C(1) << (21 + life_pick(2))
                                         : LARGE_MEMORY_BYTES;
    workload.value_bytes_max = world.memory_bytes / 128;
    workload.has_users = life_chance(40);
    /* Frequent writes hide some bugs, and cause others. */
    workload.pace_percent = life_chance(35) ? 1000 : life_chance(10) ? 20 : 100;
    *flag++ =
        mem_printf("--max-request-bytes=%" PRIu64, world.memory_bytes / 64);
    *flag++ = mem_strdup("--watch-progress-notify-interval=5s");
    if (workload.has_users) {
        apps_write_file("password", "secret\n");
        *flag++ = mem_printf("--auth-file=%s", apps_write_file("users", users));
    }
    if (workload.has_users && life_chance(30)) {
        *flag++ = mem_printf("--auth-token=jwt,sign-method=HS256,priv-key=%s",
                             apps_write_file("key", "a key for the tokens"));
    }
    if (life_chance(20)) {
        *flag++ = mem_strdup("--feature-gates=LeaseCheckpoint=true");
    }
    if (life_chance(15)) {
        *flag++ = mem_strdup("--auto-compaction-retention=20s");
        ledger.compacted = INT64_MAX;
    }
    life_trace("memory %" PRIu64 ", users %d, adaptive timing %d",
               world.memory_bytes, workload.has_users, world.adapts_timing);
}

static bool apps_were_served(void)
{
    for (uint32_t i = 0; i < world.host_count; i++) {
        const struct node *n = host_node(&world.hosts[i]);
        if (n && replica_status(n->replica)->uses_witness) {
            return false;
        }
    }
    return operator_sees_one_cluster() &&
           liveness_serving_ms(NULL) <= world.now_ms - SERVED_MS;
}

static bool apps_have_left(void)
{
    return workload.app_count == 0;
}

static void apps_await(bool (*is_done)(void), uint64_t ms, const char *failure)
{
    for (uint64_t until_ms = world.now_ms + ms; !is_done();) {
        if (world.now_ms > until_ms) {
            life_fail("%s", failure);
        }
        life_run_until(world.now_ms + SECOND);
    }
}

static bool apps_nodes_are_idle(void)
{
    for (uint32_t i = 0; i < world.host_count; i++) {
        const struct node *n = host_node(&world.hosts[i]);
        const char *counter = n ? liveness_find_leak(n) : NULL;
        if (counter) {
            life_trace("%s is not 0 on h%" PRIu32, counter, i);
            return false;
        }
    }
    return true;
}

void apps_run(void)
{
    apps_draw_settings();
    slowness_begin();
    process_supervise(NULL);
    liveness_begin();
    keys_begin();
    lists_begin();
    watchers_begin();
    contenders_begin();
    heavy_begin();
    admin_begin();
    life_run_until(STORM_MS_MIN + life_pick(STORM_MS_MAX - STORM_MS_MIN));
    faults_end();
    if (!slowness_is_tolerated() && life_chance(50)) {
        life_run_until(world.now_ms + STORM_MS_MAX);
    }
    slowness_end();
    apps_await(apps_were_served,
               REPAIR_MS + REPAIR_REQUESTS * world.share_latency_ms,
               "the hosts have not become one steady cluster");
    life_trace("the applications leave");
    workload.is_leaving = true;
    apps_await(apps_have_left, LEAVE_MS, "an application is stuck");
    apps_await(apps_nodes_are_idle, 2 * CALL_MS,
               "a counter of memory or work has not returned to 0");
}
