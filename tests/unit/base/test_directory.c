#include "../test.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"

/* Changes to a new folder. */
static int go_there(void **state)
{
    char path[] = "folder.XXXXXX";
    assert_non_null(mkdtemp(path));
    return chdir(path);
}

static int go_back(void **state)
{
    return chdir("..");
}

static void expect_made(const char *path)
{
    struct stat st;
    bool is_made;
    assert_int_equal(file_make_directory(path, &is_made), 0);
    assert_true(is_made);
    assert_int_equal(stat(path, &st), 0);
    assert_true(S_ISDIR(st.st_mode));
    assert_int_equal(st.st_mode & 0777, 0700);
    assert_int_equal(file_make_directory(path, &is_made), 0);
    assert_false(is_made);
}

static void expect_refused(const char *path, int number)
{
    bool is_made;
    assert_int_equal(file_make_directory(path, &is_made), -1);
    assert_int_equal(errno, number);
    assert_false(is_made);
}

static void makes_those_above(void **state)
{
    expect_made("one");
    expect_made("a/b//c/");
    expect_made("./d");
}

static void follows_links_to_nothing(void **state)
{
    assert_int_equal(mkdir("volume", 0700), 0);
    assert_int_equal(symlink("volume/data/new", "link"), 0);
    assert_int_equal(mkdir("place", 0700), 0);
    assert_int_equal(symlink("../volume/other", "place/link"), 0);
    expect_made("link/member");
    expect_made("place/link");
    assert_int_equal(access("volume/data/new/member", F_OK), 0);
    assert_int_equal(access("volume/other", F_OK), 0);
}

static void refuses_what_is_no_directory(void **state)
{
    assert_int_equal(symlink("loop", "loop"), 0);
    assert_int_equal(mknod("file", S_IFREG | 0600, 0), 0);
    expect_refused("file", ENOTDIR);
    expect_refused("file/below", ENOTDIR);
    expect_refused("loop/below", ELOOP);
    expect_refused("", ENOENT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(makes_those_above, go_there, go_back),
        cmocka_unit_test_setup_teardown(follows_links_to_nothing, go_there,
                                        go_back),
        cmocka_unit_test_setup_teardown(refuses_what_is_no_directory, go_there,
                                        go_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
