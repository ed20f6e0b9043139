/* Log files that are rotated by the node or by another program, and files on a
 * full disk. */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "../test.h"
#include "base/mem.h"
#include "logfile/internal.h"

static char directory[] = "file.XXXXXX";
static char path[64], pattern[64];
static struct logfile *file;

static void begin(uint64_t bytes_max)
{
    strcpy(directory, "file.XXXXXX");
    assert_non_null(mkdtemp(directory));
    snprintf(path, sizeof path, "%s/a/b.log", directory);
    snprintf(pattern, sizeof pattern, "%s/a/b-*.log", directory);
    if (bytes_max == 0) {
        char *parent = mem_printf("%s/a", directory);
        assert_int_equal(mkdir(parent, 0700), 0);
        free(parent);
    }
    file = logfile_new(path, &(struct logfile_rules){.bytes_max = bytes_max});
    assert_int_equal(logfile_open(file), 0);
}

static void end(void)
{
    char *command = mem_printf("rm -r '%s'", directory);
    logfile_free(file);
    assert_int_equal(system(command), 0);
    free(command);
}

static void put(const char *text)
{
    assert_int_equal(logfile_write(file, slice_str(text)), strlen(text));
}

static void check(const char *name, const char *text)
{
    char content[256] = "";
    FILE *f = fopen(name, "r");
    assert_non_null(f);
    assert_true(fread(content, 1, sizeof content - 1, f) < sizeof content - 1);
    fclose(f);
    assert_string_equal(content, text);
}

/* Checks the rotated files in order. */
static void check_old(size_t count, const char *const *texts)
{
    glob_t found;
    int err = glob(pattern, 0, NULL, &found);
    assert_int_equal(err == GLOB_NOMATCH ? 0 : found.gl_pathc, count);
    for (size_t i = 0; i < count; i++) {
        check(found.gl_pathv[i], texts[i]);
    }
    globfree(&found);
}

static void turns_between_lines(void **state)
{
    begin(10);
    put("one\ntwo\nthree\nfour\n");
    put("a line of more than ten bytes\n");
    put("5\n");
    check(path, "5\n");
    check_old(4, (const char *[]){"one\ntwo\n", "three\n", "four\n",
                                  "a line of more than ten bytes\n"});
    end();
}

static void keeps_mode_and_goes_on_after_a_start(void **state)
{
    struct stat st;
    begin(10);
    put("one\n");
    assert_int_equal(chmod(path, 0640), 0);
    logfile_free(file);
    file = logfile_new(path, &(struct logfile_rules){.bytes_max = 10});
    put("two\n");
    check(path, "one\ntwo\n");
    put("three\n");
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0640);
    check_old(1, (const char *[]){"one\ntwo\n"});
    end();
}

static void renamed_and_hung_up(void **state)
{
    begin(0);
    char *other = mem_printf("%s/other", directory);
    put("one\n");
    assert_int_equal(rename(path, other), 0);
    put("two\n");
    check(other, "one\ntwo\n");
    logfile_catch_hangup();
    raise(SIGHUP);
    put("three\n");
    check(other, "one\ntwo\n");
    check(path, "three\n");
    free(other);
    end();
}

/* The new file exists before the next line. */
static void opened_again_by_the_tick(void **state)
{
    begin(0);
    put("one\n");
    assert_int_equal(unlink(path), 0);
    raise(SIGHUP);
    for (int i = 0; i < HANG_MS && access(path, F_OK) != 0; i++) {
        logfile_tick();
        usleep(1000);
    }
    check(path, "");
    end();
}

static void truncated_or_deleted(void **state)
{
    begin(0);
    put("one\n");
    assert_int_equal(truncate(path, 0), 0);
    put("two\n");
    check(path, "two\n");
    assert_int_equal(unlink(path), 0);
    put("three\n");
    check(path, "three\n");
    end();
}

/* Each line is written completely or not at all. */
static void full(void **state)
{
    struct rlimit before, little = {10, RLIM_INFINITY};
    begin(0);
    signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &little), 0);
    size_t done = logfile_write(file, slice_str("one\ntwo\nthree\n"));
    int number = errno;
    setrlimit(RLIMIT_FSIZE, &before);
    assert_int_equal(done, 8);
    assert_int_equal(number, EFBIG);
    check(path, "one\ntwo\n");
    put("three\n");
    check(path, "one\ntwo\nthree\n");
    end();
}

static void places_that_take_nothing(void **state)
{
    begin(0);
    logfile_free(file);
    file = logfile_new("/dev/full", &(struct logfile_rules){0});
    assert_int_equal(logfile_open(file), 0);
    assert_int_equal(logfile_write(file, slice_str("x\n")), 0);
    assert_int_equal(errno, ENOSPC);
    logfile_free(file);
    file = logfile_new(directory, &(struct logfile_rules){.bytes_max = 1});
    assert_int_equal(logfile_open(file), EISDIR);
    logfile_free(file);
    unlink(path);
    assert_int_equal(mkfifo(path, 0600), 0);
    file = logfile_new(path, &(struct logfile_rules){.bytes_max = 1});
    assert_int_equal(logfile_open(file), ENXIO);
    int reader = open(path, O_RDONLY | O_NONBLOCK);
    char text[8] = "";
    put("one\n");
    assert_int_equal(read(reader, text, sizeof text), 4);
    /* The reader is slow: complete lines pass through the pipe. */
    size_t written = 0, most = 1 << 20;
    char *lines = mem_alloc(most);
    memset(lines, '\n', most);
    written = logfile_write(file, slice_of(lines, most));
    assert_int_equal(errno, EAGAIN);
    assert_true(written > 0 && written < most);
    free(lines);
    close(reader);
    signal(SIGPIPE, SIG_IGN);
    assert_int_equal(logfile_write(file, slice_str("x\n")), 0);
    assert_int_equal(errno, EPIPE);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(turns_between_lines),
        cmocka_unit_test(keeps_mode_and_goes_on_after_a_start),
        cmocka_unit_test(renamed_and_hung_up),
        cmocka_unit_test(opened_again_by_the_tick),
        cmocka_unit_test(truncated_or_deleted),
        cmocka_unit_test(full),
        cmocka_unit_test(places_that_take_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
