/* Components of the log, and outputs that block. */
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>
#include <uv.h>

#include "../test.h"
#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/log_writer.h"
#include "base/mem.h"

static void components_have_a_level_of_their_own(void **state)
{
    struct buf why = BUF_INIT(4096), level = BUF_INIT(256);
    assert_int_equal(log_set_level("debug:raft, storage", &why), 0);
    assert_int_equal(log_set_level("warn:raft,rafts", &why), ERR_INVALID);
    assert_non_null(strstr(buf_text(&why), "unknown log component \"rafts\""));
    assert_int_equal(log_set_level("debug:ra", &why), ERR_INVALID);
    assert_int_equal(log_set_level("loud", &why), ERR_INVALID);
    log_get_level(&level);
    assert_string_equal(buf_text(&level), "debug:raft,storage");
    assert_true(log_enabled(LOG_LEVEL_DEBUG, "node/consensus/raft/log.c"));
    assert_true(log_enabled(LOG_LEVEL_DEBUG, "./node/storage/wal/wal.c"));
    assert_false(log_enabled(LOG_LEVEL_DEBUG, "node/features/proxy/proxy.c"));
    assert_true(log_enabled(LOG_LEVEL_INFO, "node/features/proxy/proxy.c"));
    assert_int_equal(log_set_level("warn", &why), 0);
    assert_false(log_enabled(LOG_LEVEL_INFO, "node/consensus/raft/log.c"));
    log_setup(LOG_LEVEL_INFO, LOG_JSON, 2);
    buf_release(&why);
    buf_release(&level);
}

static pthread_mutex_t is_blocked = PTHREAD_MUTEX_INITIALIZER;
static atomic_bool has_begun;
static struct buf written = BUF_INIT(64 << 20);

static void write_when_free(void *ctx, struct slice line)
{
    has_begun = true;
    pthread_mutex_lock(&is_blocked);
    buf_append_slice(&written, line);
    pthread_mutex_unlock(&is_blocked);
}

/* The caller does not wait, and lines that exceed the buffer are counted. */
static void a_blocked_output_delays_nobody(void **state)
{
    char text[1024];
    memset(text, 'x', sizeof text - 1);
    text[sizeof text - 1] = '\0';
    log_set_outputs(&(struct log_output){.write = write_when_free}, 1);
    log_detach();
    pthread_mutex_lock(&is_blocked);
    uint64_t count = 3 * LOG_WAITING_BYTES_MAX / sizeof text;
    for (uint64_t i = 0; i < count; i++) {
        log_info("a line", LOG_STR("text", text));
        /* A writer that woke up later would report the drops in two parts. */
        while (!has_begun) {
            usleep(1000);
        }
    }
    log_flush(1); /* returns although the output is still blocked */
    uint64_t dropped = log_dropped();
    assert_true(dropped > 0 && dropped < count);
    pthread_mutex_unlock(&is_blocked);
    log_flush(60000);
    uint64_t lines = 0;
    for (size_t i = 0; i < written.size; i++) {
        lines += written.data[i] == '\n';
    }
    assert_int_equal(lines, count - dropped + 1);
    char *told =
        mem_printf("\"dropped-lines\":%llu}", (unsigned long long)dropped);
    assert_non_null(strstr(buf_text(&written), told));
    free(told);
    buf_release(&written);
}

static uint64_t count_in_log(const char *text)
{
    uint64_t count = 0;
    for (const char *at = buf_text(&written); (at = strstr(at, text)); at++) {
        count++;
    }
    return count;
}

static void a_flood_of_one_warning_is_cut_short(void **state)
{
    log_set_outputs(&(struct log_output){.write = write_when_free}, 1);
    log_detach();
    uint64_t first_second = clock_rough_ms() / 1000;
    for (int i = 0; i < 20 * LOG_REPEATS_MAX; i++) {
        log_warn("frequent");
    }
    log_warn("rare");
    uint64_t seconds = clock_rough_ms() / 1000 - first_second + 1;
    log_flush(60000);
    assert_in_range(count_in_log("\"msg\":\"frequent\""), LOG_REPEATS_MAX,
                    LOG_REPEATS_MAX * seconds);
    assert_in_range(count_in_log("\"warning\":\"frequent\""), seconds < 20,
                    seconds);
    assert_int_equal(count_in_log("rare"), 1);
    buf_release(&written);
}

static void fail_fatally(uv_work_t *work)
{
    log_fatal("a test of fatal errors");
}

static void a_fatal_error_in_the_thread_pool_exits_with_1(void **state)
{
    int status;
    if (fork() == 0) {
        log_detach();
        uv_queue_work(uv_default_loop(), &(uv_work_t){0}, fail_fatally, NULL);
        _exit(uv_run(uv_default_loop(), UV_RUN_DEFAULT));
    }
    wait(&status);
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) == 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_fatal_error_in_the_thread_pool_exits_with_1),
        cmocka_unit_test(components_have_a_level_of_their_own),
        cmocka_unit_test(a_blocked_output_delays_nobody),
        cmocka_unit_test(a_flood_of_one_warning_is_cut_short),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
