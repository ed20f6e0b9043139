/* Writing files, and reading them after a failed sync. */
#include "../test.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <unistd.h>

#include "base/file.h"

static int sync_result, sync_count, drop_result, drop_count;

static int fake_sync(int fd)
{
    sync_count++;
    errno = EIO;
    return sync_result;
}

static int fake_drop(int fd)
{
    assert_int_equal(sync_count, 1); /* dirty pages are written first */
    drop_count++;
    errno = EBUSY;
    return drop_result;
}

static int settle(int fd, int sync, int drop)
{
    sync_result = sync;
    drop_result = drop;
    sync_count = drop_count = 0;
    return file_settle(fd, fake_sync, fake_drop);
}

static int new_file(void)
{
    int fd = open("file", O_RDWR | O_CREAT | O_TRUNC, 0600);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, "0123456789", 10), 10);
    return fd;
}

static void a_trusted_file_keeps_its_cache(void **state)
{
    int fd = new_file();
    assert_int_equal(settle(fd, 0, 0), 0);
    assert_int_equal(drop_count, 0);
    close(fd);
}

static void a_marked_file_is_read_anew_once(void **state)
{
    int fd = new_file();
    assert_int_equal(file_distrust(fd), 0);
    close(fd);
    fd = open("file", O_RDWR);
    assert_int_equal(settle(fd, 0, -1), -1);
    assert_int_equal(errno, EBUSY);
    assert_int_equal(settle(fd, 0, 0), 0); /* the mark is still there */
    assert_int_equal(drop_count, 1);
    assert_int_equal(settle(fd, 0, 0), 0);
    assert_int_equal(drop_count, 0);
    struct stat st;
    assert_int_equal(fstat(fd, &st), 0);
    assert_int_equal(st.st_mode & 07777, 0600);
    close(fd);
}

static void a_failure_that_nobody_saw_counts_too(void **state)
{
    int fd = new_file();
    assert_int_equal(settle(fd, -1, 0), 0);
    assert_int_equal(drop_count, 1);
    close(fd);
}

static void the_cache_can_be_dropped(void **state)
{
    int fd = new_file();
    assert_int_equal(fdatasync(fd), 0);
    assert_int_equal(file_drop_cache(fd), 0);
    char text[11] = "";
    assert_int_equal(pread(fd, text, 10, 0), 10);
    assert_string_equal(text, "0123456789");
    close(fd);
}

static int pipe_ends[2];
static volatile sig_atomic_t interruptions;
static volatile size_t drained;

/* Empties the pipe at every second signal, so that the others interrupt a write
 * that has written nothing. */
static void interrupt(int signal)
{
    static char bytes[4096];
    if (++interruptions % 2 == 0) {
        ssize_t size = read(pipe_ends[0], bytes, sizeof bytes);
        drained += size > 0 ? (size_t)size : 0;
    }
}

static void interrupted_writes_go_on(void **state)
{
    enum { SIZE = 100000 };
    static const uint8_t bytes[SIZE];
    const struct itimerval often = {{0, 1000}, {0, 1000}}, never = {0};
    struct sigaction action = {.sa_handler = interrupt}, old;
    assert_int_equal(pipe(pipe_ends), 0);
    /* On a busy machine, signals may follow each other without a write in
     * between, and the handler must not wait for one. */
    assert_int_equal(fcntl(pipe_ends[0], F_SETFL, O_NONBLOCK), 0);
    assert_true(fcntl(pipe_ends[1], F_SETPIPE_SZ, 4096) >= 4096);
    assert_int_equal(sigaction(SIGALRM, &action, &old), 0);
    assert_int_equal(setitimer(ITIMER_REAL, &often, NULL), 0);
    int rc = file_write(pipe_ends[1], slice_of(bytes, SIZE));
    assert_int_equal(setitimer(ITIMER_REAL, &never, NULL), 0);
    assert_int_equal(sigaction(SIGALRM, &old, NULL), 0);
    assert_int_equal(rc, 0);
    close(pipe_ends[1]);
    static char rest[SIZE];
    ssize_t size = read(pipe_ends[0], rest, sizeof rest);
    assert_int_equal(drained + (size_t)size, SIZE);
    close(pipe_ends[0]);
}

static void a_file_is_put_and_read(void **state)
{
    struct buf small = BUF_INIT(11), full = BUF_INIT(10), none = BUF_INIT(64);
    assert_int_equal(file_put("put", slice_str("old")), 0);
    assert_int_equal(file_put("put", slice_str("0123456789")), 0);
    assert_int_equal(access("put.new", F_OK), -1);
    assert_int_equal(file_read("put", &small), 0);
    assert_true(slice_eq(buf_slice(&small), slice_str("0123456789")));
    assert_int_equal(file_read("put", &full), EFBIG);
    assert_int_equal(file_read("missing", &none), ENOENT);
    assert_int_equal(file_put("missing/put", slice_str("x")), ENOENT);
    buf_release(&small);
    buf_release(&full);
    buf_release(&none);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(interrupted_writes_go_on),
        cmocka_unit_test(a_file_is_put_and_read),
        cmocka_unit_test(a_trusted_file_keeps_its_cache),
        cmocka_unit_test(a_marked_file_is_read_anew_once),
        cmocka_unit_test(a_failure_that_nobody_saw_counts_too),
        cmocka_unit_test(the_cache_can_be_dropped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
