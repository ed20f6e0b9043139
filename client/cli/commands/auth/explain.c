/* role explain: prints which roles permit a user to read or write a range, or
 * where the permission is missing. */
#include <stdlib.h>

#include "base/mem.h"
#include "cli/cli.h"

struct grant {
    const char *role;
    const Pb__Permission *permission;
};

struct grants {
    struct grant *list;
    size_t count;
};

/* ---- ranges; an end with data NULL is unbounded ---- */

static struct slice explain_after(struct cli *x, struct slice key)
{
    uint8_t *next = arena_zalloc(&x->flags.arena, key.size + 1);
    if (key.size) {
        memcpy(next, key.data, key.size);
    }
    return slice_of(next, key.size + 1);
}

static struct slice explain_end_of(struct cli *x, ProtobufCBinaryData key,
                                   ProtobufCBinaryData end)
{
    return end.len == 1 && end.data[0] == 0 ? (struct slice){NULL, 0}
           : end.len                        ? proto_slice(end)
                     : explain_after(x, proto_slice(key));
}

static bool explain_reaches(struct slice end, struct slice other)
{
    return end.data == NULL ||
           (other.data != NULL && slice_cmp(end, other) >= 0);
}

/* ---- permissions ---- */

/* Returns the permission that contains the key `from` and has the greatest end;
 * NULL: none. */
static const struct grant *longest_grant(struct cli *x,
                                         const struct grants *all,
                                         Pb__Permission__Type kind,
                                         struct slice from)
{
    const struct grant *found = NULL;
    struct slice found_end = from;
    for (size_t i = 0; i < all->count; i++) {
        const Pb__Permission *p = all->list[i].permission;
        struct slice end = explain_end_of(x, p->key, p->range_end);
        bool is_allowed = p->permtype == kind ||
                          p->permtype == PB__PERMISSION__TYPE__READWRITE;
        if (is_allowed && slice_cmp(proto_slice(p->key), from) <= 0 &&
            !explain_reaches(found_end, end)) {
            found = &all->list[i];
            found_end = end;
        }
    }
    return found;
}

/* Prints the permissions that together cover the range, or the first key that
 * none of them covers. */
static void explain_print_access(struct cli *x, const struct grants *all,
                                 Pb__Permission__Type kind, struct slice from,
                                 struct slice end)
{
    struct buf why = BUF_INIT(SIZE_MAX);
    bool is_covered = false;
    const struct grant *g;
    while (!is_covered && (g = longest_grant(x, all, kind, from)) != NULL) {
        buf_printf(&why, "\trole %s: ", g->role);
        cli_append_range(&why, g->permission->key, g->permission->range_end);
        buf_append_byte(&why, '\n');
        from = explain_end_of(x, g->permission->key, g->permission->range_end);
        is_covered = explain_reaches(from, end);
    }
    printf("%s: %s\n", kind == PB__PERMISSION__TYPE__READ ? "Read" : "Write",
           is_covered ? "yes" : "no");
    fwrite(why.data, 1, why.size, stdout);
    if (!is_covered) {
        printf("\tno role allows %.*s\n", (int)from.size,
               (const char *)from.data);
    }
    buf_release(&why);
}

/* ---- the command ---- */

static void add_role(struct cli *x, const char *role, struct grants *to)
{
    Pb__AuthRoleGetRequest request = PB__AUTH_ROLE_GET_REQUEST__INIT;
    request.role = (char *)(uintptr_t)role;
    /* Not freed: `to` points to its permissions. */
    const struct cofre_reply *reply = cli_call(x, &request.base, NULL);
    const Pb__AuthRoleGetResponse *m =
        CLI_MESSAGE(Pb__AuthRoleGetResponse, reply);
    to->list =
        mem_realloc(to->list, (to->count + m->n_perm + 1) * sizeof *to->list);
    for (size_t i = 0; i < m->n_perm; i++) {
        to->list[to->count++] = (struct grant){role, m->perm[i]};
    }
}

static void run_explain(struct cli *x, int argc, char **argv)
{
    ProtobufCBinaryData key, end = {0, NULL};
    struct grants all = {NULL, 0};
    bool is_root = false;
    if (argc < 2 || argc > 3) {
        cli_exit(CLI_EXIT_BAD_ARGS, "role explain command requires user name "
                                    "and key [endkey] as its argument");
    }
    cli_permission_range(x, argc - 1, argv + 1, &key, &end);
    cli_begin(x, CLI_SIMPLE);
    cli_connect(x, true);
    Pb__AuthUserGetRequest request = PB__AUTH_USER_GET_REQUEST__INIT;
    request.name = argv[0];
    struct cofre_reply *reply = cli_call(x, &request.base, NULL);
    const Pb__AuthUserGetResponse *user =
        CLI_MESSAGE(Pb__AuthUserGetResponse, reply);
    printf("Roles of %s:", argv[0]);
    for (size_t i = 0; i < user->n_roles; i++) {
        printf(" %s", user->roles[i]);
        is_root |= strcmp(user->roles[i], "root") == 0;
    }
    putchar('\n');
    if (is_root) {
        puts("Read: yes\nWrite: yes\n\trole root: everything");
    } else {
        for (size_t i = 0; i < user->n_roles; i++) {
            add_role(x, user->roles[i], &all);
        }
        struct slice from = proto_slice(key), to = explain_end_of(x, key, end);
        explain_print_access(x, &all, PB__PERMISSION__TYPE__READ, from, to);
        explain_print_access(x, &all, PB__PERMISSION__TYPE__WRITE, from, to);
    }
    free(all.list);
    cofre_reply_free(reply);
}

const struct cli_command cli_role_explain = {
    .name = "explain",
    .arguments = "[options] <user name> <key> [endkey]",
    .summary = "Explains why a user can or cannot read or write keys",
    .flags = cli_range_flags,
    .parent = &cli_role,
    .run = run_explain,
};
