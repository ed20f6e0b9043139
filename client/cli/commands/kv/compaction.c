/* compaction: deletes the history before a revision. */
#include <inttypes.h>

#include "base/text.h"
#include "cli/cli.h"

#define PHYSICAL_FLAG                                                        \
    {                                                                        \
        "physical", PFLAG_BOOL, "false",                                     \
            "wait until old revisions are physically removed from the store" \
    }
static const struct pflag compaction_flags[] = {PHYSICAL_FLAG, {NULL}};
static const struct pflag compaction_own_flags[] = {
    {"current", PFLAG_BOOL, "false",
     "compact to the current revision, keeping only the latest values"},
    PHYSICAL_FLAG,
    {NULL}};

int64_t cli_compact_current(struct cli *x, bool is_physical)
{
    Pb__RangeRequest any = PB__RANGE_REQUEST__INIT;
    Pb__CompactionRequest request = PB__COMPACTION_REQUEST__INIT;
    any.key = (ProtobufCBinaryData){1, (uint8_t[]){0}};
    any.count_only = true;
    struct cofre_reply *reply = cli_call(x, &any.base, NULL);
    request.revision = cofre_reply_header(reply).revision;
    request.physical = is_physical;
    cofre_reply_free(reply);
    if (is_physical) {
        cofre_set_call_timeout(x->client, 0);
    }
    int code = cli_try_call(x->client, &request.base, NULL);
    if (code != COFRE_OK &&
        !text_ends_with(cofre_error_text(x->client), "has been compacted")) {
        cli_check_call(x, code);
    }
    return request.revision;
}

static void compaction_run(struct cli *x, int argc, char **argv)
{
    Pb__CompactionRequest request = PB__COMPACTION_REQUEST__INIT;
    bool is_current = cli_has_own_flag(x, "current");
    if (argc != !is_current) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 cli_emulates_etcd(x)
                     ? "compaction command needs 1 argument"
                     : "compaction requires either a revision or --current");
    }
    const char *error = is_current
                            ? NULL
                            : pflag_parse_number(&x->flags.arena, argv[0], 10,
                                                 true, &request.revision);
    if (error) {
        cli_exit(CLI_EXIT_ERROR, "%s", error);
    }
    request.physical = pflag_bool(&x->flags, "physical");
    cli_begin(x, CLI_TEXT_ONLY);
    cli_connect(x, is_current || !request.physical);
    if (is_current) {
        request.revision = cli_compact_current(x, request.physical);
    } else {
        cofre_reply_free(cli_call(x, &request.base, NULL));
    }
    printf("compacted revision %" PRId64 "\n", request.revision);
}

const struct cli_command cli_compaction = {
    .name = "compaction",
    .arguments = "[options] <revision>",
    .summary = "Compacts the key-value history before a revision",
    .group = "Key-value commands",
    .flags = compaction_flags,
    .own_flags = compaction_own_flags,
    .parent = &cli_root,
    .run = compaction_run,
};
