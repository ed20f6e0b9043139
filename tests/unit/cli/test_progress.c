/* The line that shows progress, on a terminal and without one. */
#include "../test.h"

#include <fcntl.h>
#include <pty.h>
#include <unistd.h>

#include "cli/core/progress.h"

static int terminal, kept_stderr;

static int set_up(void **state)
{
    int slave;
    struct winsize size = {.ws_row = 24, .ws_col = 60};
    assert_int_equal(openpty(&terminal, &slave, NULL, NULL, &size), 0);
    kept_stderr = dup(STDERR_FILENO);
    dup2(slave, STDERR_FILENO);
    close(slave);
    return 0;
}

static int tear_down(void **state)
{
    dup2(kept_stderr, STDERR_FILENO);
    close(kept_stderr);
    close(terminal);
    return 0;
}

/* Reads what the terminal gets, until it contains `text`. */
static void await_text(const char *text)
{
    char all[64 << 10] = "";
    size_t size = 0;
    while (!strstr(all, text)) {
        assert_true(size + 1 < sizeof all);
        ssize_t n = read(terminal, all + size, sizeof all - size - 1);
        assert_true(n > 0);
        size += (size_t)n;
        all[size] = '\0';
    }
}

static void test_a_bar_and_its_end(void **state)
{
    const struct cli x = {.program = "cofrectl"};
    cli_progress_begin(&x, "writing", 10);
    cli_progress_add(3);
    cli_progress_add(2);
    await_text("5 / 10 [");
    cli_progress_end();
    await_text("\r\033[K");
}

static void test_the_size_of_a_file(void **state)
{
    const struct cli x = {.program = "cofrectl"};
    int fd = open("file", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    assert_int_equal(ftruncate(fd, 12000000), 0);
    cli_progress_begin(&x, "receiving", 0);
    cli_progress_watch_file(fd);
    await_text("receiving: 12 MB, ");
    cli_progress_end();
    close(fd);
}

static void test_etcdctl_and_files_get_nothing(void **state)
{
    const struct cli etcdctl = {.program = "etcdctl"};
    const struct cli x = {.program = "cofrectl"};
    assert_false(cli_progress_is_shown(&etcdctl));
    assert_true(cli_progress_is_shown(&x));
    int file = open("out", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    dup2(file, STDERR_FILENO);
    close(file);
    assert_false(cli_progress_is_shown(&x));
    cli_progress_begin(&x, "writing", 10);
    cli_progress_end(); /* nothing has begun */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define TEST(t) cmocka_unit_test_setup_teardown(t, set_up, tear_down)
        TEST(test_a_bar_and_its_end),
        TEST(test_the_size_of_a_file),
        TEST(test_etcdctl_and_files_get_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
