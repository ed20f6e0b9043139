/* auth enable, disable, status. */
#include <inttypes.h>

#include "cli/cli.h"
#include "proto/proto.h"

static void refuse_arguments(const char *command, int argc)
{
    if (argc > 0) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "auth %s command does not accept any arguments", command);
    }
}

static int cli_auth_enable(struct cli *x)
{
    Pb__AuthEnableRequest request = PB__AUTH_ENABLE_REQUEST__INIT;
    return cli_try_call(x->client, &request.base, NULL);
}

/* Creates the role root if it is missing, and grants it to the user root. */
static void auth_grant_root_role(struct cli *x)
{
    Pb__AuthRoleAddRequest role = PB__AUTH_ROLE_ADD_REQUEST__INIT;
    Pb__AuthUserGrantRoleRequest grant = PB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    char root[] = "root";
    role.name = grant.user = grant.role = root;
    int code = cli_try_call(x->client, &role.base, NULL);
    if (code != COFRE_OK &&
        strcmp(cofre_error_text(x->client), PROTO_ROLE_EXISTS_TEXT) != 0) {
        cli_exit(CLI_EXIT_ERROR, "%s",
                 cli_error_text(x->client, &x->flags.arena));
    }
    cofre_reply_free(cli_call(x, &grant.base, NULL));
}

static void auth_run_enable(struct cli *x, int argc, char **argv)
{
    refuse_arguments("enable", argc);
    cli_begin(x, CLI_TEXT_ONLY);
    cli_connect(x, true);
    int code = cli_auth_enable(x);
    if (code != COFRE_OK &&
        strcmp(cofre_error_text(x->client), PROTO_NO_ROOT_ROLE_TEXT) == 0) {
        auth_grant_root_role(x);
        code = cli_auth_enable(x);
    }
    if (code != COFRE_OK) {
        cli_exit(CLI_EXIT_ERROR, "%s",
                 cli_error_text(x->client, &x->flags.arena));
    }
    puts("Authentication Enabled");
}

static void run_disable(struct cli *x, int argc, char **argv)
{
    Pb__AuthDisableRequest request = PB__AUTH_DISABLE_REQUEST__INIT;
    refuse_arguments("disable", argc);
    cli_begin(x, CLI_TEXT_ONLY);
    cli_connect(x, true);
    cofre_reply_free(cli_call(x, &request.base, NULL));
    puts("Authentication Disabled");
}

static void auth_run_status(struct cli *x, int argc, char **argv)
{
    Pb__AuthStatusRequest request = PB__AUTH_STATUS_REQUEST__INIT;
    refuse_arguments("status", argc);
    cli_begin(x, CLI_SIMPLE | CLI_JSON | CLI_PROTOBUF);
    struct cofre_reply *reply = cli_call_and_print(x, &request.base);
    if (x->format == CLI_SIMPLE) {
        const Pb__AuthStatusResponse *m =
            CLI_MESSAGE(Pb__AuthStatusResponse, reply);
        printf("Authentication Status: %s\nAuthRevision: %" PRIu64 "\n",
               m->enabled ? "true" : "false", m->authrevision);
    }
    cofre_reply_free(reply);
}

const struct cli_command cli_auth = {
    .name = "auth",
    .summary = "Commands for enabling and disabling authentication",
    .group = "Authentication commands",
    .parent = &cli_root,
    .children = (const struct cli_command *const[]){
        CLI_COMMAND(&cli_auth, "enable", NULL, "Enables authentication", NULL,
                    auth_run_enable),
        CLI_COMMAND(&cli_auth, "disable", NULL, "Disables authentication", NULL,
                    run_disable),
        CLI_COMMAND(&cli_auth, "status", NULL,
                    "Shows whether authentication is enabled", NULL,
                    auth_run_status),
        &cli_auth_apply, &cli_auth_export, NULL}};
