/* cofrectl incr and ttl. */
#include <cofre_recipes.h>
#include <inttypes.h>
#include <string.h>

#include "base/text.h"
#include "cli/cli.h"

static void run_incr(struct cli *x, int argc, char **argv)
{
    int64_t summand = 1, sum;
    if (argc < 1 || argc > 2 ||
        (argc == 2 && text_parse_i64(argv[1], 10, &summand) != 0)) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "incr requires a key and an optional integer (default 1)");
    }
    cli_begin(x, CLI_SIMPLE);
    struct cofre *c = cli_connect(x, true);
    int code = cofre_add(c, COFRE_STR(argv[0]), summand, &sum);
    /* A server may fail with the same codes, as a standby does. */
    if (code != COFRE_OK && strstr(cofre_error_text(c), "the old value")) {
        cli_exit(CLI_EXIT_UNMET, "%s",
                 code == COFRE_OUT_OF_RANGE
                     ? "the value or the sum does not fit in 64 bits"
                     : "the value is not an integer");
    }
    cli_check_call(x, code);
    printf("%" PRId64 "\n", sum);
}

static void run_ttl(struct cli *x, int argc, char **argv)
{
    struct cofre_reply *reply;
    int64_t left_s = 0;
    if (argc != 1) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "ttl requires one key; to change a key's TTL, use \"put KEY "
                 "--ignore-value --ttl 30s\"");
    }
    cli_begin(x, CLI_SIMPLE);
    /* Not keys_only, with which etcd 3.7 leaves out the lease. */
    cli_check_call(
        x, cofre_get(cli_connect(x, true), COFRE_STR(argv[0]), NULL, &reply));
    bool exists = cofre_reply_kv_count(reply) > 0;
    int64_t lease = exists ? cofre_reply_kv(reply, 0).lease : 0;
    cofre_reply_free(reply);
    if (lease) {
        cli_check_call(
            x, cofre_lease_time_to_live(x->client, lease, &left_s, NULL));
    }
    if (!exists || left_s < 0) {
        cli_exit(CLI_EXIT_UNMET, "key not found: %s",
                 cli_quoted(&x->flags.arena, slice_str(argv[0])));
    }
    if (lease) {
        printf("%" PRId64 "\n", left_s);
    } else {
        puts("none");
    }
}

const struct cli_command cli_incr = {
    .name = "incr",
    .arguments = "<key> [number]",
    .summary = "Atomically increments a number and prints the result",
    .details = "Atomically increments a number and prints the result. A "
               "missing key counts as 0.\nThe exit status is 7 if the value is "
               "not an integer.\n\n  incr visits\n  incr stock -- -3",
    .group = "Key-value commands",
    .parent = &cli_root,
    .run = run_incr,
};
const struct cli_command cli_ttl = {
    .name = "ttl",
    .arguments = "<key>",
    .summary = "Prints the number of seconds until a key expires, or \"none\"",
    .group = "Key-value commands",
    .parent = &cli_root,
    .run = run_ttl,
};
