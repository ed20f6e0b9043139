/* Names of rotated files, and which of them are kept. */
#include <dirent.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>
#include <zlib.h>

#include "../test.h"
#include "base/mem.h"
#include "logfile/internal.h"

static const int64_t day_ms = INT64_C(86400000);
/* 2006-01-02T15:04:05.007Z */
static const int64_t then_ms = INT64_C(1136214245007);
static char directory[] = "tidy.XXXXXX";

static void check_name(const char *path, const char *old)
{
    char *name = logfile_old_name(path, then_ms, false);
    const char *own = strrchr(name, '/') ? strrchr(name, '/') + 1 : name;
    int64_t time_ms = 0;
    bool is_packed = true;
    assert_string_equal(name, old);
    assert_true(logfile_is_old(path, own, false, &time_ms, &is_packed));
    assert_int_equal(time_ms, then_ms);
    assert_false(is_packed);
    char *packed = mem_printf("%s.gz", own);
    assert_true(logfile_is_old(path, packed, false, &time_ms, &is_packed));
    assert_true(is_packed);
    free(packed);
    free(name);
}

static void names(void **state)
{
    static const char *const others[] = {
        "app.log",
        "app-2006-01-02T15-04-05.log",
        "app-2006-01-02T15-04-05.007.txt",
        "app-2006-01-02T15-04-05.007.log.gz.old",
        "app-2006-13-02T15-04-05.007.log",
        "app-2006-01-02T15-04-5.0007.log",
        "app-2006-01-02T25-04-05.007.log",
        "my-app-2006-01-02T15-04-05.007.log",
        "app-x006-01-02T15-04-05.007.log",
        "app-",
        "",
    };
    int64_t time_ms;
    bool is_packed;
    check_name("app.log", "app-2006-01-02T15-04-05.007.log");
    check_name("/a.b/app", "/a.b/app-2006-01-02T15-04-05.007");
    check_name("./x/app.tar.json", "./x/app.tar-2006-01-02T15-04-05.007.json");
    check_name(".hidden", "-2006-01-02T15-04-05.007.hidden");
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        assert_false(logfile_is_old("a/app.log", others[i], false, &time_ms,
                                    &is_packed));
    }
}

static void make(int64_t time_ms, const char *end)
{
    char *path = mem_printf("%s/app.log", directory);
    char *old = logfile_old_name(path, time_ms, false);
    char *name = mem_printf("%s%s", old, end);
    int fd = open(name, O_WRONLY | O_CREAT, 0640);
    assert_int_equal(write(fd, "some text\n", 10), 10);
    close(fd);
    free(name);
    free(old);
    free(path);
}

static int count(const char *end)
{
    DIR *dir = opendir(directory);
    const struct dirent *e;
    int n = 0;
    while ((e = readdir(dir)) != NULL) {
        size_t size = strlen(e->d_name);
        n += e->d_name[0] != '.' && size >= strlen(end) &&
             strcmp(e->d_name + size - strlen(end), end) == 0;
    }
    closedir(dir);
    return n;
}

static void tidy(struct logfile_rules rules)
{
    static const atomic_bool never;
    char *path = mem_printf("%s/app.log", directory);
    rules.bytes_max = 1;
    logfile_tidy(path, &rules, then_ms, &never);
    free(path);
}

static void the_newest_stay(void **state)
{
    assert_non_null(mkdtemp(directory));
    for (int i = 0; i < 6; i++) {
        make(then_ms - i * day_ms, "");
    }
    /* The result of an interrupted compression, and an unrelated file. */
    make(then_ms, ".gz");
    make(then_ms, ".bak");
    tidy((struct logfile_rules){0});
    assert_int_equal(count(""), 8);
    tidy((struct logfile_rules){.days_max = 4});
    assert_int_equal(count(".log"), 5);
    tidy((struct logfile_rules){.backups_max = 3});
    assert_int_equal(count(".log"), 3);
    assert_int_equal(count(".gz"), 1);
    tidy((struct logfile_rules){.compress = true, .backups_max = 3});
    assert_int_equal(count(".log"), 0);
    assert_int_equal(count(".gz"), 3);
    assert_int_equal(count(".bak"), 1);
}

static void what_is_compressed_is_whole(void **state)
{
    char *path = mem_printf("%s/app.log", directory), text[32] = "";
    char *old = logfile_old_name(path, then_ms, false);
    char *name = mem_printf("%s.gz", old);
    struct stat st;
    gzFile gz = gzopen(name, "rb");
    assert_int_equal(gzread(gz, text, sizeof text), 10);
    assert_string_equal(text, "some text\n");
    gzclose(gz);
    assert_int_equal(stat(name, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0640);
    free(name);
    free(old);
    free(path);
    char *command = mem_printf("rm -r '%s'", directory);
    assert_int_equal(system(command), 0);
    free(command);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names),
        cmocka_unit_test(the_newest_stay),
        cmocka_unit_test(what_is_compressed_is_whole),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
