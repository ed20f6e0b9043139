/* role add, delete, get, list, grant-permission, revoke-permission. */
#include <stdlib.h>
#include <strings.h>

#include "base/mem.h"
#include "base/text.h"
#include "cli/cli.h"

enum { ALL_BUT_TABLE = CLI_SIMPLE | CLI_FIELDS | CLI_JSON | CLI_PROTOBUF };

static char *role_one_name(const char *command, int argc, char **argv)
{
    if (argc != 1) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "role %s command requires role name as its argument", command);
    }
    return argv[0];
}

static void role_run_add(struct cli *x, int argc, char **argv)
{
    Pb__AuthRoleAddRequest request = PB__AUTH_ROLE_ADD_REQUEST__INIT;
    request.name = role_one_name("add", argc, argv);
    cli_begin(x, ALL_BUT_TABLE);
    cli_change(x, &request.base, "Role %s created\n", request.name);
}

static void role_run_delete(struct cli *x, int argc, char **argv)
{
    Pb__AuthRoleDeleteRequest request = PB__AUTH_ROLE_DELETE_REQUEST__INIT;
    request.role = role_one_name("delete", argc, argv);
    cli_begin(x, ALL_BUT_TABLE);
    cli_change(x, &request.base, "Role %s deleted\n", request.role);
}

static void role_run_list(struct cli *x, int argc, char **argv)
{
    Pb__AuthRoleListRequest request = PB__AUTH_ROLE_LIST_REQUEST__INIT;
    if (argc > 0) {
        cli_exit(CLI_EXIT_BAD_ARGS, "role list command requires no arguments");
    }
    cli_begin(x, ALL_BUT_TABLE);
    struct cofre_reply *reply = cli_call_and_print(x, &request.base);
    const Pb__AuthRoleListResponse *m =
        CLI_MESSAGE(Pb__AuthRoleListResponse, reply);
    if (x->format == CLI_FIELDS) {
        fputs("\"Roles\" :", stdout);
        for (size_t i = 0; i < m->n_roles; i++) {
            struct buf quoted = BUF_INIT(SIZE_MAX);
            text_quote(&quoted, slice_str(m->roles[i]));
            printf(" %.*s", (int)quoted.size, (char *)quoted.data);
            buf_release(&quoted);
        }
        putchar('\n');
    }
    for (size_t i = 0; x->format == CLI_SIMPLE && i < m->n_roles; i++) {
        puts(m->roles[i]);
    }
    cofre_reply_free(reply);
}

static bool role_is_open_end(ProtobufCBinaryData end)
{
    return end.len == 1 && end.data[0] == 0;
}

static bool is_prefix_range(ProtobufCBinaryData key, ProtobufCBinaryData end)
{
    uint8_t *room = mem_alloc(key.len + 1);
    struct cofre_bytes prefix = {key.data, key.len};
    size_t size = cofre_prefix_end(prefix, room);
    bool same = slice_eq(slice_of(room, size), proto_slice(end));
    free(room);
    return same;
}

void cli_append_range(struct buf *out, ProtobufCBinaryData key,
                      ProtobufCBinaryData end)
{
    if (end.len) {
        buf_append_byte(out, '[');
    }
    buf_append_slice(out, proto_slice(key));
    if (role_is_open_end(end)) {
        buf_append_str(out, ", <open ended>");
    } else if (end.len) {
        buf_append_str(out, ", ");
        buf_append_slice(out, proto_slice(end));
        buf_append_byte(out, ')');
        if (is_prefix_range(key, end)) {
            buf_append_str(out, " (prefix ");
            buf_append_slice(out, proto_slice(key));
            buf_append_byte(out, ')');
        }
    }
}

static void print_permissions(const Pb__AuthRoleGetResponse *m,
                              Pb__Permission__Type kind)
{
    for (size_t i = 0; i < m->n_perm; i++) {
        const Pb__Permission *p = m->perm[i];
        if (p->permtype == kind ||
            p->permtype == PB__PERMISSION__TYPE__READWRITE) {
            struct buf text = BUF_INIT(SIZE_MAX);
            cli_append_range(&text, p->key, p->range_end);
            putchar('\t');
            fwrite(text.data, 1, text.size, stdout);
            putchar('\n');
            buf_release(&text);
        }
    }
}

void cli_print_role(const char *name, const Pb__AuthRoleGetResponse *m)
{
    printf("Role %s\nKV Read:\n", name);
    print_permissions(m, PB__PERMISSION__TYPE__READ);
    puts("KV Write:");
    print_permissions(m, PB__PERMISSION__TYPE__WRITE);
}

static void role_run_get(struct cli *x, int argc, char **argv)
{
    Pb__AuthRoleGetRequest request = PB__AUTH_ROLE_GET_REQUEST__INIT;
    request.role = role_one_name("get", argc, argv);
    cli_begin(x, ALL_BUT_TABLE);
    struct cofre_reply *reply = cli_call_and_print(x, &request.base);
    const Pb__AuthRoleGetResponse *m =
        CLI_MESSAGE(Pb__AuthRoleGetResponse, reply);
    if (x->format == CLI_SIMPLE) {
        cli_print_role(request.role, m);
    } else if (x->format == CLI_FIELDS) {
        for (size_t i = 0; i < m->n_perm; i++) {
            const Pb__Permission *p = m->perm[i];
            const ProtobufCEnumValue *v = protobuf_c_enum_descriptor_get_value(
                &pb__permission__type__descriptor, (int)p->permtype);
            printf("\"PermType\" :  %s\n", v ? v->name : "UNKNOWN");
            cli_field_quoted("Key", proto_slice(p->key));
            cli_field_quoted("RangeEnd", proto_slice(p->range_end));
        }
    }
    cofre_reply_free(reply);
}

void cli_permission_range(struct cli *x, int argc, char **argv,
                          ProtobufCBinaryData *ret_key,
                          ProtobufCBinaryData *ret_end)
{
    bool prefix = pflag_bool(&x->flags, "prefix");
    bool from_key = pflag_bool(&x->flags, "from-key");
    if (prefix && from_key) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "--from-key and --prefix flags are mutually exclusive");
    }
    if (argc > 1 && (prefix || from_key)) {
        cli_exit(CLI_EXIT_BAD_ARGS, "unexpected endkey argument with --%s flag",
                 prefix ? "prefix" : "from-key");
    }
    cli_set_range(&x->flags, argv[0], argc > 1 ? argv[1] : NULL, ret_key,
                  ret_end);
    if (ret_key->len == 0) {
        *ret_key = (ProtobufCBinaryData){1, arena_zalloc(&x->flags.arena, 1)};
    }
}

static Pb__Permission__Type permission_type(const char *word)
{
    static const char *const words[] = {"read", "write", "readwrite"};
    for (int i = 0; i < 3; i++) {
        if (strcasecmp(word, words[i]) == 0) {
            return (Pb__Permission__Type)i;
        }
    }
    cli_exit(CLI_EXIT_BAD_ARGS, "invalid permission type: %s", word);
}

static void role_run_grant(struct cli *x, int argc, char **argv)
{
    Pb__AuthRoleGrantPermissionRequest request =
        PB__AUTH_ROLE_GRANT_PERMISSION_REQUEST__INIT;
    Pb__Permission permission = PB__PERMISSION__INIT;
    if (argc < 3) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "role grant command requires role name, permission type, "
                 "and key [endkey] as its argument");
    }
    request.name = argv[0];
    request.perm = &permission;
    permission.permtype = permission_type(argv[1]);
    cli_permission_range(x, argc - 2, argv + 2, &permission.key,
                         &permission.range_end);
    cli_begin(x, ALL_BUT_TABLE);
    cli_change(x, &request.base, "Role %s updated\n", argv[0]);
}

static void print_revoked(char **argv, ProtobufCBinaryData end)
{
    if (end.len == 0) {
        printf("Permission of key %s is revoked from role %s\n", argv[1],
               argv[0]);
    } else if (role_is_open_end(end)) {
        printf("Permission of range [%s, <open ended> is revoked from role "
               "%s\n",
               argv[1], argv[0]);
    } else {
        printf("Permission of range [%s, %.*s) is revoked from role %s\n",
               argv[1], (int)end.len, (char *)end.data, argv[0]);
    }
}

static void role_run_revoke(struct cli *x, int argc, char **argv)
{
    Pb__AuthRoleRevokePermissionRequest request =
        PB__AUTH_ROLE_REVOKE_PERMISSION_REQUEST__INIT;
    if (argc < 2) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "role revoke-permission command requires role name and key "
                 "[endkey] as its argument");
    }
    request.role = argv[0];
    cli_permission_range(x, argc - 1, argv + 1, &request.key,
                         &request.range_end);
    cli_begin(x, ALL_BUT_TABLE);
    struct cofre_reply *reply = cli_call_and_print(x, &request.base);
    if (x->format == CLI_SIMPLE) {
        print_revoked(argv, request.range_end);
    }
    cofre_reply_free(reply);
}

const struct pflag cli_range_flags[] = {
    {"from-key", PFLAG_BOOL, "false",
     "apply to the key and all keys after it, in byte order"},
    {"prefix", PFLAG_BOOL, "false", "apply to all keys with this prefix"},
    {NULL}};

const struct cli_command cli_role = {
    .name = "role",
    .summary = "Commands for roles",
    .group = "Authentication commands",
    .parent = &cli_root,
    .children = (const struct cli_command *const[]){
        CLI_COMMAND(&cli_role, "add", "<role name>", "Adds a role", NULL,
                    role_run_add),
        CLI_COMMAND(&cli_role, "delete", "<role name>", "Deletes a role", NULL,
                    role_run_delete),
        CLI_COMMAND(&cli_role, "get", "<role name>",
                    "Shows a role's permissions", NULL, role_run_get),
        CLI_COMMAND(&cli_role, "list", NULL, "Lists all roles", NULL,
                    role_run_list),
        CLI_COMMAND(&cli_role, "grant-permission",
                    "[options] <role name> <permission type> <key> [endkey]",
                    "Grants a role permission to read or write keys",
                    cli_range_flags, role_run_grant),
        CLI_COMMAND(&cli_role, "revoke-permission",
                    "<role name> <key> [endkey]",
                    "Revokes a permission from a role", cli_range_flags,
                    role_run_revoke),
        &cli_role_explain, NULL}};
