/* Which commands use the current context. */
#include "../test.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"
#include "cli/cli.h"

static void check_endpoints(const struct cli_command *command,
                            const char *expected)
{
    struct cli x = {
        .program = "cofrectl", .global = cli_global_flags, .command = command};
    pflag_init(&x.flags);
    pflag_add(&x.flags, x.global);
    cli_context_apply(&x);
    assert_string_equal(pflag_text(&x.flags, "endpoints"), expected);
    pflag_release(&x.flags);
}

static void test_host_commands_stay_here(void **state)
{
    const char *above = getenv("TMPDIR");
    char *home = mem_printf("%s/context-XXXXXX", above ? above : P_tmpdir);
    assert_non_null(mkdtemp(home));
    char *directory = mem_printf("%s/cofre", home);
    char *path = mem_printf("%s/contexts.yaml", directory);
    assert_int_equal(mkdir(directory, 0700), 0);
    assert_int_equal(
        file_put(path,
                 slice_str(
                     "current: far\ncontexts: {far: {endpoints: far.test}}\n")),
        0);
    clearenv();
    setenv("XDG_CONFIG_HOME", home, 1);
    check_endpoints(&cli_ls, "far.test");
    for (size_t i = 0; cli_host.children[i]; i++) {
        check_endpoints(cli_host.children[i], "127.0.0.1:2379");
    }
    assert_int_equal(unlink(path) | rmdir(directory) | rmdir(home), 0);
    free(path);
    free(directory);
    free(home);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_host_commands_stay_here)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
