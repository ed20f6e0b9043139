/* auth apply and auth export: users and roles as a YAML file. */
#include <openssl/rand.h>

#include "authfile/authfile.h"
#include "base/text.h"
#include "cli/cli.h"

/* Leaves x->client with the one endpoint that has responded, because an older
 * member would ignore the hash in a change of password. The reply lives until
 * the process exits. */
static const Pbu__ListResponse *auth_file_connect(struct cli *x,
                                                  struct authfile *ret_now)
{
    Pbu__ListRequest request = PBU__LIST_REQUEST__INIT;
    struct cofre_reply *reply = NULL;
    struct buf why = BUF_INIT(SIZE_MAX);
    int code = COFRE_UNAVAILABLE;
    for (char **e = cli_endpoints(x, &(size_t){0}); *e && code != COFRE_OK;
         e++) {
        cofre_close(x->client);
        x->client = cli_open_one(x, *e);
        code = cli_try_call(x->client, &request.base, &reply);
    }
    if (x->client == NULL || code == COFRE_UNIMPLEMENTED) {
        cli_exit(CLI_EXIT_ERROR,
                 "the server cannot list users with their passwords; set "
                 "--endpoints to a member that runs this version of cofre");
    }
    cli_check_call(x, code);
    const Pbu__ListResponse *list = CLI_MESSAGE(Pbu__ListResponse, reply);
    if (authfile_from_list(&x->flags.arena, list, ret_now, &why) != 0) {
        cli_exit(CLI_EXIT_ERROR, "%s", buf_text(&why));
    }
    return list;
}

char *cli_random_password(struct arena *a)
{
    uint8_t bytes[16];
    char *text = arena_zalloc(a, 2 * sizeof bytes + 1);
    if (RAND_bytes(bytes, sizeof bytes) != 1) {
        cli_exit(CLI_EXIT_ERROR, "cannot generate a random password");
    }
    text_hex(bytes, sizeof bytes, text);
    return text;
}

static int auth_file_send(struct cli *x, const struct authfile_step *s)
{
    Pb__AuthUserAddRequest *add = (Pb__AuthUserAddRequest *)s->request;
    if (s->kind != ENTRY_AUTH_USER_ADD || !add->hashedpassword[0]) {
        return cli_try_call(x->client, s->request, NULL);
    }
    /* UserAdd ignores the hash, and would set an empty password. */
    Pb__AuthUserChangePasswordRequest change =
        PB__AUTH_USER_CHANGE_PASSWORD_REQUEST__INIT;
    change.name = add->name;
    change.hashedpassword = add->hashedpassword;
    add->password = cli_random_password(&x->flags.arena);
    int code = cli_try_call(x->client, &add->base, NULL);
    return code ? code : cli_try_call(x->client, &change.base, NULL);
}

static void auth_file_run_apply(struct cli *x, int argc, char **argv)
{
    struct arena *a = &x->flags.arena;
    struct buf why = BUF_INIT(SIZE_MAX);
    struct authfile file, now;
    struct authfile_step *step;
    if (argc != 1) {
        cli_refuse_usage(x, "auth apply requires one argument: a file");
    }
    cli_begin(x, CLI_SIMPLE);
    const char *path = strcmp(argv[0], "-") == 0 ? "/dev/stdin" : argv[0];
    if (authfile_load(a, path, &file, &why) != 0) {
        cli_exit(CLI_EXIT_INVALID_INPUT, "%s: %s", path, buf_text(&why));
    }
    const Pbu__ListResponse *list = auth_file_connect(x, &now);
    const struct authfile_goal goal = {
        .file = &file,
        .prunes = pflag_bool(&x->flags, "prune"),
        .caller = list->caller.len
                      ? arena_printf(a, "%.*s", (int)list->caller.len,
                                     list->caller.data)
                      : ""};
    if (authfile_plan(a, &now, &goal, &step, &why) != 0) {
        cli_exit(CLI_EXIT_INVALID_INPUT, "%s: %s", path, buf_text(&why));
    }
    if (step == NULL) {
        puts("No changes.");
    }
    for (bool is_dry = pflag_bool(&x->flags, "dry-run"); step;
         step = step->next) {
        if (!is_dry && auth_file_send(x, step) != COFRE_OK) {
            cli_exit(CLI_EXIT_ERROR,
                     "cannot %s: %s; run the command again to continue",
                     step->description, cli_error_text(x->client, a));
        }
        printf("%s%s\n", is_dry ? "would " : "", step->description);
    }
    if (!list->enabled) {
        printf(
            "Authentication is disabled. To enable it, run: %s auth enable\n",
            x->program);
    }
}

static void auth_file_run_export(struct cli *x, int argc, char **argv)
{
    struct buf text = BUF_INIT(SIZE_MAX);
    struct authfile now;
    if (argc) {
        cli_refuse_usage(
            x, "auth export takes no arguments; it writes to standard output");
    }
    cli_begin(x, CLI_SIMPLE);
    auth_file_connect(x, &now);
    authfile_write(&now, &text);
    cli_print_buf(&text);
}

const struct cli_command cli_auth_apply = {
    .name = "apply",
    .arguments = "[options] <file>",
    .summary =
        "Creates and updates the users and roles that a YAML file declares",
    .details = "Gives each listed user and role exactly the password, roles "
               "and permissions in\nthe file (- for standard input), and "
               "prints the changes.\n\n"
               "  users:\n"
               "    root: {password-file: root.password}\n"
               "    ann: {password-env: ANN_PASSWORD, roles: [app]}\n"
               "  roles:\n"
               "    app:\n"
               "      - {access: readwrite, prefix: app/}",
    .flags =
        (const struct pflag[]){
            {"dry-run", PFLAG_BOOL, "false",
             "print the changes without making them"},
            {"prune", PFLAG_BOOL, "false",
             "delete the users and roles that are not in the file"},
            {NULL}},
    .parent = &cli_auth,
    .run = auth_file_run_apply,
};

const struct cli_command cli_auth_export = {
    .name = "export",
    .summary =
        "Prints all users, password hashes and roles as a file for auth apply",
    .parent = &cli_auth,
    .run = auth_file_run_export,
};
