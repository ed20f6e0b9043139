/* An output that accepts no lines: calls do not wait for it, and lost lines are
 * counted. */
#include <fcntl.h>
#include <jansson.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "../test.h"
#include "audit/audit.h"
#include "base/log.h"
#include "base/mem.h"

static struct loop *loop;
static struct audit *audit;
static char directory[] = "audit.XXXXXX", path[64];
static uint64_t noted;

static int begin(void **state)
{
    log_setup(LOG_LEVEL_FATAL, LOG_JSON, STDERR_FILENO);
    signal(SIGPIPE, SIG_IGN);
    strcpy(directory, "audit.XXXXXX");
    assert_non_null(mkdtemp(directory));
    snprintf(path, sizeof path, "%s/log", directory);
    assert_int_equal(loop_new(&loop), 0);
    noted = 0;
    return 0;
}

static int end(void **state)
{
    loop_free(loop);
    unlink(path);
    return rmdir(directory);
}

static int open_audit(const char *place)
{
    const struct audit_config config = {
        .loop = loop, .place = place, .methods = "", .prefixes = ""};
    return audit_new(&config, &audit);
}

static void note(const char *error)
{
    const struct audit_event e = {
        .method = "KV/Put", .result = "Unknown", .error = error};
    audit_note(audit, &e);
    noted++;
}

/* Reads the pipe, after a delay. */
struct reader {
    int fd;
    uint64_t lines, lost;
    atomic_uint gaps; /* read by the test while the thread runs */
};

static void read_line(struct reader *r, const char *line, size_t size)
{
    json_t *root = json_loadb(line, size, 0, NULL);
    assert_non_null(root);
    json_t *lost = json_object_get(root, "lost");
    if (lost) {
        assert_non_null(json_object_get(root, "since"));
        r->lost += (uint64_t)json_integer_value(lost);
        r->gaps++;
    } else {
        r->lines++;
    }
    json_decref(root);
}

static void *read_all(void *ctx)
{
    struct reader *r = ctx;
    FILE *f = fdopen(r->fd, "r");
    char *line = NULL;
    size_t room = 0;
    ssize_t size;
    while ((size = getline(&line, &room, f)) > 0) {
        read_line(r, line, (size_t)size);
    }
    free(line);
    fclose(f);
    return NULL;
}

static void stop_loop(void *ctx)
{
    loop_stop(loop);
}

static void run_for(uint64_t ms)
{
    struct timer *t = timer_new(loop, stop_loop, NULL);
    timer_start(t, ms, 0);
    loop_run(loop);
    timer_free(t);
}

/* Nothing reads the pipe for a while. The used memory is limited, and in the
 * end each line has arrived or is counted as lost. */
static void a_pipe_without_a_reader(void **state)
{
    enum { TEXT = 10000, LINES = 7000 };
    char *error = mem_zalloc(TEXT + 1);
    struct audit_stats stats;
    struct reader r = {0};
    pthread_t thread;
    memset(error, 'x', TEXT);
    assert_int_equal(mkfifo(path, 0600), 0);
    assert_int_equal(open_audit(path), 0);
    for (int i = 0; i < LINES; i++) {
        note(error);
        if (i == LINES / 2) {
            run_for(100);
        }
    }
    audit_get_stats(audit, &stats);
    assert_true(stats.lost > 0);
    assert_int_equal(stats.lines + stats.lost, noted);
    r.fd = open(path, O_RDONLY);
    assert_int_equal(pthread_create(&thread, NULL, read_all, &r), 0);
    do {
        run_for(20);
        note("again");
        audit_get_stats(audit, &stats);
    } while (stats.lines + stats.lost < noted || r.gaps == 0);
    audit_free(audit);
    pthread_join(thread, NULL);
    assert_int_equal(r.lines + r.lost, noted);
    assert_int_equal(r.lost, stats.lost);
    free(error);
}

static void places_that_cannot_be(void **state)
{
    assert_int_equal(open_audit(directory), EISDIR);
    char *below = mem_printf("%s/log/x", directory);
    int fd = open(path, O_WRONLY | O_CREAT, 0600);
    close(fd);
    assert_int_equal(open_audit(below), ENOTDIR);
    free(below);
    /* A line that is written just before the log is closed must be in the file.
     */
    assert_int_equal(open_audit(path), 0);
    note("last");
    audit_free(audit);
    struct stat st;
    assert_int_equal(stat(path, &st), 0);
    assert_true(st.st_size > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_pipe_without_a_reader, begin, end),
        cmocka_unit_test_setup_teardown(places_that_cannot_be, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
