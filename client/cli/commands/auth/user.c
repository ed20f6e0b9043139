/* user add, delete, get, list, passwd, grant-role, revoke-role. */
#include <stdlib.h>

#include "cli/cli.h"

enum { ALL_BUT_TABLE = CLI_SIMPLE | CLI_FIELDS | CLI_JSON | CLI_PROTOBUF };

static char *user_one_name(const char *command, int argc, char **argv)
{
    if (argc != 1) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "user %s command requires user name as its argument", command);
    }
    return argv[0];
}

/* Reads a new password twice, to detect typing errors. */
static char *user_prompt_password(struct cli *x, const char *name)
{
    struct arena *a = &x->flags.arena;
    char *first = cli_read_secret(x, arena_printf(a, "Password of %s: ", name));
    if (*first == 0) {
        cli_exit(CLI_EXIT_BAD_ARGS, "empty password");
    }
    char *second = cli_read_secret(
        x,
        arena_printf(a, "Type password of %s again for confirmation: ", name));
    if (strcmp(first, second) != 0) {
        cli_exit(CLI_EXIT_BAD_ARGS, "given passwords are different");
    }
    return first;
}

/* Returns the first word of the line: etcdctl ignores the others. */
static char *first_word(struct cli *x, const char *line)
{
    const char *word = line + strspn(line, " \t\r");
    return arena_printf(&x->flags.arena, "%.*s", (int)strcspn(word, " \t\r"),
                        word);
}

/* Reads a password from the terminal, or from standard input without
 * --interactive. Empty input is an error: the program that should provide the
 * password has failed. */
static char *read_password(struct cli *x, const char *name)
{
    if (pflag_bool(&x->flags, "interactive")) {
        return user_prompt_password(x, name);
    }
    char *line = cli_read_line(stdin);
    if (line) {
        char *kept = cli_emulates_etcd(x)
                         ? first_word(x, line)
                         : arena_printf(&x->flags.arena, "%.*s",
                                        (int)strcspn(line, "\r"), line);
        free(line);
        return kept;
    }
    cli_exit(CLI_EXIT_BAD_ARGS, "no password on standard input");
}

static void user_run_add(struct cli *x, int argc, char **argv)
{
    char *name = user_one_name("add", argc, argv);
    Pb__AuthUserAddRequest request = PB__AUTH_USER_ADD_REQUEST__INIT;
    Pb__UserAddOptions options = PB__USER_ADD_OPTIONS__INIT;
    request.options = &options;
    request.name = name;
    char *colon = strchr(name, ':');
    const char *given = pflag_text(&x->flags, "new-user-password");
    cli_begin(x, ALL_BUT_TABLE);
    if (pflag_bool(&x->flags, "no-password")) {
        options.no_password = true;
    } else if (*given) {
        request.password = arena_strdup(&x->flags.arena, given);
    } else if (colon) {
        *colon = 0;
        request.password = colon + 1;
        if (*name == 0) {
            cli_exit(CLI_EXIT_BAD_ARGS, "empty user name is not allowed");
        }
    } else {
        request.password = read_password(x, name);
    }
    cli_change(x, &request.base, "User %s created\n", request.name);
}

static void user_run_delete(struct cli *x, int argc, char **argv)
{
    Pb__AuthUserDeleteRequest request = PB__AUTH_USER_DELETE_REQUEST__INIT;
    request.name = user_one_name("delete", argc, argv);
    cli_begin(x, ALL_BUT_TABLE);
    cli_change(x, &request.base, "User %s deleted\n", request.name);
}

static void print_role(struct cli *x, char *name)
{
    Pb__AuthRoleGetRequest request = PB__AUTH_ROLE_GET_REQUEST__INIT;
    request.role = name;
    struct cofre_reply *reply = cli_call(x, &request.base, NULL);
    putchar('\n');
    cli_print_role(name, CLI_MESSAGE(Pb__AuthRoleGetResponse, reply));
    cofre_reply_free(reply);
}

static void user_run_get(struct cli *x, int argc, char **argv)
{
    Pb__AuthUserGetRequest request = PB__AUTH_USER_GET_REQUEST__INIT;
    request.name = user_one_name("get", argc, argv);
    cli_begin(x, CLI_SIMPLE | CLI_JSON | CLI_PROTOBUF);
    struct cofre_reply *reply = cli_call_and_print(x, &request.base);
    const Pb__AuthUserGetResponse *m =
        CLI_MESSAGE(Pb__AuthUserGetResponse, reply);
    bool detail = pflag_bool(&x->flags, "detail");
    if (x->format == CLI_SIMPLE) {
        printf("User: %s\n", request.name);
        fputs(detail ? "" : "Roles:", stdout);
        for (size_t i = 0; i < m->n_roles; i++) {
            if (detail) {
                print_role(x, m->roles[i]);
            } else {
                printf(" %s", m->roles[i]);
            }
        }
        fputs(detail ? "" : "\n", stdout);
    }
    cofre_reply_free(reply);
}

static void user_run_list(struct cli *x, int argc, char **argv)
{
    Pb__AuthUserListRequest request = PB__AUTH_USER_LIST_REQUEST__INIT;
    if (argc > 0) {
        cli_exit(CLI_EXIT_BAD_ARGS, "user list command requires no arguments");
    }
    cli_begin(x, CLI_SIMPLE | CLI_JSON | CLI_PROTOBUF);
    struct cofre_reply *reply = cli_call_and_print(x, &request.base);
    const Pb__AuthUserListResponse *m =
        CLI_MESSAGE(Pb__AuthUserListResponse, reply);
    for (size_t i = 0; x->format == CLI_SIMPLE && i < m->n_users; i++) {
        puts(m->users[i]);
    }
    cofre_reply_free(reply);
}

static void user_run_passwd(struct cli *x, int argc, char **argv)
{
    Pb__AuthUserChangePasswordRequest request =
        PB__AUTH_USER_CHANGE_PASSWORD_REQUEST__INIT;
    request.name = user_one_name("passwd", argc, argv);
    cli_begin(x, ALL_BUT_TABLE);
    request.password = read_password(x, request.name);
    cli_change(x, &request.base, "Password updated\n");
}

static void user_run_grant_role(struct cli *x, int argc, char **argv)
{
    Pb__AuthUserGrantRoleRequest request =
        PB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    if (argc != 2) {
        cli_exit(CLI_EXIT_BAD_ARGS, "user grant command requires user name "
                                    "and role name as its argument");
    }
    request.user = argv[0];
    request.role = argv[1];
    cli_begin(x, ALL_BUT_TABLE);
    cli_change(x, &request.base, "Role %s is granted to user %s\n", argv[1],
               argv[0]);
}

static void user_run_revoke_role(struct cli *x, int argc, char **argv)
{
    Pb__AuthUserRevokeRoleRequest request =
        PB__AUTH_USER_REVOKE_ROLE_REQUEST__INIT;
    if (argc != 2) {
        cli_exit(CLI_EXIT_BAD_ARGS, "user revoke-role requires user name and "
                                    "role name as its argument");
    }
    request.name = argv[0];
    request.role = argv[1];
    cli_begin(x, ALL_BUT_TABLE);
    cli_change(x, &request.base, "Role %s is revoked from user %s\n", argv[1],
               argv[0]);
}

static const struct pflag add_flags[] = {
    {"interactive", PFLAG_BOOL, "true",
     "prompt for the password; if false, read it from standard input"},
    {"new-user-password", PFLAG_STRING, "", "password of the new user"},
    {"no-password", PFLAG_BOOL, "false",
     "create a user without a password, for certificate authentication only"},
    {NULL}};
static const struct pflag get_flags[] = {
    {"detail", PFLAG_BOOL, "false", "show the permissions of the user's roles"},
    {NULL}};
static const struct pflag passwd_flags[] = {
    {"interactive", PFLAG_BOOL, "true",
     "prompt for the password; if false, read it from standard input"},
    {NULL}};

const struct cli_command cli_user = {
    .name = "user",
    .summary = "Commands for users",
    .group = "Authentication commands",
    .parent = &cli_root,
    .children = (const struct cli_command *const[]){
        CLI_COMMAND(&cli_user, "add", "<user name or user:password> [options]",
                    "Adds a user", add_flags, user_run_add),
        CLI_COMMAND(&cli_user, "delete", "<user name>", "Deletes a user", NULL,
                    user_run_delete),
        CLI_COMMAND(&cli_user, "get", "<user name> [options]",
                    "Shows a user's roles", get_flags, user_run_get),
        CLI_COMMAND(&cli_user, "list", NULL, "Lists all users", NULL,
                    user_run_list),
        CLI_COMMAND(&cli_user, "passwd", "<user name> [options]",
                    "Changes a user's password", passwd_flags, user_run_passwd),
        CLI_COMMAND(&cli_user, "grant-role", "<user name> <role name>",
                    "Grants a role to a user", NULL, user_run_grant_role),
        CLI_COMMAND(&cli_user, "revoke-role", "<user name> <role name>",
                    "Revokes a role from a user", NULL, user_run_revoke_role),
        NULL}};
