/* cofrectl incr and ttl. */
#include <cofre_recipes.h>
#include <inttypes.h>

#include "base/text.h"
#include "cli.h"

static void run_incr(struct cli *x, int argc, char **argv)
{
    int64_t summand = 1, sum;
    if (argc < 1 || argc > 2 ||
        (argc == 2 && text_parse_i64(argv[1], 10, &summand) != 0)) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "incr takes a key, and a whole number unless it is 1");
    }
    cli_begin(x, CLI_SIMPLE);
    int code =
        cofre_add(cli_connect(x, true), COFRE_STR(argv[0]), summand, &sum);
    if (code == COFRE_FAILED_PRECONDITION || code == COFRE_OUT_OF_RANGE) {
        cli_exit(CLI_EXIT_UNMET, "%s",
                 code == COFRE_OUT_OF_RANGE
                     ? "the value or the sum needs more than 64 bits"
                     : "the value is no whole number");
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
                 "ttl takes one key; \"put KEY --ignore-value --ttl 30s\" "
                 "changes its lifetime");
    }
    cli_begin(x, CLI_SIMPLE);
    /* Not keys_only, with which an etcd 3.7 leaves out the lease. */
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
        cli_exit(CLI_EXIT_UNMET, "there is no key %s",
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
    .summary = "Adds to a number atomically, and prints the sum",
    .details = "Adds to a number atomically, and prints the sum. A missing key "
               "counts as 0.\n"
               "The exit status is 7 if the value is no number.\n\n"
               "  incr visits\n"
               "  incr stock -- -3",
    .group = "Key-value commands",
    .parent = &cli_root,
    .run = run_incr,
};
const struct cli_command cli_ttl = {
    .name = "ttl",
    .arguments = "<key>",
    .summary = "Prints the seconds until a key expires, or \"none\"",
    .group = "Key-value commands",
    .parent = &cli_root,
    .run = run_ttl,
};
