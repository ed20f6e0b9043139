/* cofrectl hook add, set and remove; the node's header hooks.h has the format
 * of the keys. */
#include <jansson.h>
#include <openssl/rand.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/text.h"
#include "cli/cli.h"
#include "hookdef/hookdef.h"
#include "httpclient/httpclient.h"
#include "proto/lineage.pb-c.h"

enum { VALUE_BYTES_MAX = 64 << 10, SECRET_BYTES = 32 };

static const struct pflag add_flags[] = {
    {"name", PFLAG_STRING, "",
     "name of the hook (default: derived from the prefix)"},
    {"secret", PFLAG_STRING, "",
     "sign each request with this secret (- to read it from standard input)"},
    {"sign", PFLAG_BOOL, "false",
     "generate and print a secret, and sign each request with it"},
    {"header", PFLAG_LINES, "",
     "send the header \"Name: value\" with each request; may be repeated (- to "
     "read headers from standard input)"},
    {NULL}};

static const struct pflag set_flags[] = {
    {"url", PFLAG_STRING, "", "post to this URL"},
    {"secret", PFLAG_STRING, "", "replace the secret, as in \"hook add\""},
    {"sign", PFLAG_BOOL, "false",
     "replace the secret with a newly generated one, and print it"},
    {"header", PFLAG_LINES, "", "replace the headers, as in \"hook add\""},
    {NULL}};

static const char *hook_key(struct cli *x, const char *name)
{
    return arena_printf(&x->flags.arena, HOOKS_PREFIX "%s", name);
}

/* "registry-pods" for "/registry/pods/". */
static const char *hook_name_of_prefix(struct cli *x, const char *prefix)
{
    char *name = arena_zalloc(&x->flags.arena, HOOKS_NAME_BYTES_MAX + 1);
    size_t size = 0;
    for (; *prefix && size < HOOKS_NAME_BYTES_MAX; prefix++) {
        if (hooks_is_name(slice_of(prefix, 1))) {
            name[size++] = *prefix;
        } else if (size && name[size - 1] != '-') {
            name[size++] = '-';
        }
    }
    while (size && name[size - 1] == '-') {
        name[--size] = '\0';
    }
    return size ? name : "all";
}

static const char *hook_new_secret(struct cli *x)
{
    uint8_t bytes[SECRET_BYTES];
    struct buf text = BUF_INIT(256);
    if (RAND_bytes(bytes, sizeof bytes) != 1) {
        cli_exit(CLI_EXIT_ERROR, "cannot generate random bytes");
    }
    buf_append_str(&text, "whsec_");
    text_base64(&text, slice_of(bytes, sizeof bytes));
    const char *copy = arena_strdup(&x->flags.arena, buf_text(&text));
    buf_release(&text);
    return copy;
}

/* Returns "" without a secret. */
static const char *hook_read_secret_flag(struct cli *x)
{
    const char *secret = pflag_text(&x->flags, "secret");
    if (pflag_bool(&x->flags, "sign")) {
        if (*secret) {
            cli_exit(CLI_EXIT_BAD_ARGS,
                     "--sign and --secret are mutually exclusive");
        }
        return hook_new_secret(x);
    }
    if (strcmp(secret, "-") == 0) {
        char *line = cli_read_line(stdin);
        if (!line || !*line) {
            cli_exit(CLI_EXIT_BAD_ARGS, "no secret on standard input");
        }
        secret = arena_strdup(&x->flags.arena, line);
        free(line);
    }
    return secret;
}

/* Returns a line for each header; "": there is none. */
static const char *hook_read_header_flag(struct cli *x)
{
    const char *lines = pflag_text(&x->flags, "header");
    if (strcmp(lines, "-") == 0) {
        struct buf all = BUF_INIT(SIZE_MAX);
        for (char *line; (line = cli_read_line(stdin)); free(line)) {
            buf_printf(&all, "%s%s", all.size && *line ? "\n" : "", line);
        }
        if (all.size == 0) {
            cli_exit(CLI_EXIT_BAD_ARGS, "no header on standard input");
        }
        lines = arena_strdup(&x->flags.arena, buf_text(&all));
        buf_release(&all);
    }
    const char *why = *lines ? hooks_check_headers(lines) : NULL;
    if (why) {
        cli_exit(CLI_EXIT_BAD_ARGS, "%s", why);
    }
    return lines;
}

/* Returns the URL without its user and password, and a header with those in
 * *ret_login; "": it has none. */
static const char *hook_read_url(struct cli *x, const char *url,
                                 const char **ret_login)
{
    const char *scheme_end = strstr(url, "://");
    const char *user = scheme_end ? scheme_end + 3 : url;
    const char *at = memrchr(user, '@', strcspn(user, "/?#"));
    *ret_login = "";
    if (at) {
        struct buf header = BUF_INIT(SIZE_MAX);
        buf_append_str(&header, "Authorization: ");
        httpclient_append_login(&header, slice_of(user, (size_t)(at - user)));
        *ret_login = arena_strdup(&x->flags.arena, buf_text(&header));
        buf_release(&header);
        url = arena_printf(&x->flags.arena, "%.*s%s", (int)(user - url), url,
                           at + 1);
    }
    const char *why = httpclient_check_url(url);
    if (why) {
        cli_exit(CLI_EXIT_BAD_ARGS, "%s%s", why,
                 !at && strchr(user, '@')
                     ? "; in a password, write / as %2F, ? as %3F and # as %23"
                     : "");
    }
    if (!at && memchr(user, ':', strcspn(user, "/?#")) && strchr(user, '@')) {
        fputs("Warning: if this URL contains a password, write / as %2F, ? as "
              "%3F and # as %23 in it; otherwise the password is parsed as a "
              "port and a path, and is not kept secret\n",
              stderr);
    }
    return url;
}

static const char *hook_add_login(struct cli *x, const char *login,
                                  const char *headers)
{
    if (!*login) {
        return headers;
    }
    if (strcasestr(arena_printf(&x->flags.arena, "\n%s", headers),
                   "\nAuthorization:")) {
        cli_exit(CLI_EXIT_BAD_ARGS, "a hook cannot have both a password in its "
                                    "URL and an Authorization header");
    }
    const char *all = arena_printf(&x->flags.arena, "%s%s%s", login,
                                   *headers ? "\n" : "", headers);
    const char *why = hooks_check_headers(all);
    if (why) {
        cli_exit(CLI_EXIT_BAD_ARGS, "%s", why);
    }
    return all;
}

_Noreturn static void hook_exit_failed(struct cli *x)
{
    cli_exit(CLI_EXIT_ERROR, "%s", cli_error_text(x->client, &x->flags.arena));
}

/* ---- secrets: each is the key of the only permission of a role ---- */

/* Roles are listed, since a call for a missing one would be logged as an error.
 * Only root can list them, and only root can change hooks. */
static bool hook_has_role(struct cli *x, const char *role)
{
    Pb__AuthRoleListRequest request = PB__AUTH_ROLE_LIST_REQUEST__INIT;
    struct cofre_reply *reply = cli_call(x, &request.base, NULL);
    const Pb__AuthRoleListResponse *r =
        CLI_MESSAGE(Pb__AuthRoleListResponse, reply);
    bool has_role = false;
    for (size_t i = 0; i < r->n_roles; i++) {
        has_role |= strcmp(r->roles[i], role) == 0;
    }
    cofre_reply_free(reply);
    return has_role;
}

/* An empty secret removes the role. */
static void hook_store_secret(struct cli *x, const char *name,
                              const char *secret)
{
    Pb__AuthRoleDeleteRequest old = PB__AUTH_ROLE_DELETE_REQUEST__INIT;
    Pb__AuthRoleAddRequest role = PB__AUTH_ROLE_ADD_REQUEST__INIT;
    Pb__AuthRoleGrantPermissionRequest grant =
        PB__AUTH_ROLE_GRANT_PERMISSION_REQUEST__INIT;
    Pb__Permission permission = PB__PERMISSION__INIT;
    old.role = role.name = grant.name = arena_strdup(&x->flags.arena, name);
    permission.key = proto_binary(slice_str(secret));
    grant.perm = &permission;
    if (hook_has_role(x, name)) {
        cofre_reply_free(cli_call(x, &old.base, NULL));
    }
    if (*secret) {
        cofre_reply_free(cli_call(x, &role.base, NULL));
        cofre_reply_free(cli_call(x, &grant.base, NULL));
    }
}

static char *hook_headers_role(struct cli *x, const char *key)
{
    return arena_printf(&x->flags.arena, "%s" HOOKS_HEADERS, key);
}

static void hook_store_headers(struct cli *x, const char *key, const char *url,
                               const char *lines)
{
    hook_store_secret(
        x, hook_headers_role(x, key),
        *lines ? arena_printf(&x->flags.arena, "%s\n%s", url, lines) : "");
}

/* Returns the lines after the URL. */
static const char *hook_load_headers(struct cli *x, const char *key)
{
    Pb__AuthRoleGetRequest request = PB__AUTH_ROLE_GET_REQUEST__INIT;
    const char *end = NULL;
    request.role = hook_headers_role(x, key);
    if (hook_has_role(x, request.role)) {
        struct cofre_reply *reply = cli_call(x, &request.base, NULL);
        const Pb__AuthRoleGetResponse *r =
            CLI_MESSAGE(Pb__AuthRoleGetResponse, reply);
        if (r->n_perm == 1) {
            end = strchr(arena_printf(&x->flags.arena, "%.*s",
                                      (int)r->perm[0]->key.len,
                                      (const char *)r->perm[0]->key.data),
                         '\n');
        }
        cofre_reply_free(reply);
    }
    if (end) {
        return end + 1;
    }
    cli_exit(CLI_EXIT_ERROR,
             "the hook's headers are missing; specify --header, and also --url "
             "if the URL contained a password");
}

/* ---- the commands ---- */

static void hook_check_free(struct cli *x, const char *name, const char *key)
{
    const struct cofre_get_options options = {.prefix = true,
                                              .keys_only = true};
    struct cofre_reply *reply;
    int count = 0;
    if (cofre_get(x->client, COFRE_STR(HOOKS_PREFIX), &options, &reply) !=
        COFRE_OK) {
        hook_exit_failed(x);
    }
    for (size_t i = 0; i < cofre_reply_kv_count(reply); i++) {
        struct cofre_bytes bytes = cofre_reply_kv(reply, i).key;
        struct slice other = slice_of(bytes.data, bytes.size);
        if (slice_eq_str(other, key)) {
            cli_exit(CLI_EXIT_ERROR,
                     "hook \"%s\" already exists; change it with \"hook set\", "
                     "or choose a different name with --name",
                     name);
        }
        count += hooks_is_name(slice_from(other, sizeof HOOKS_PREFIX - 1));
    }
    if (count >= HOOKS_MAX) {
        cli_exit(CLI_EXIT_ERROR,
                 "a cluster can have at most %d hooks; remove one first",
                 HOOKS_MAX);
    }
    cofre_reply_free(reply);
}

/* Writes the key of a hook if it was last changed in `revision`; 0: if it does
 * not exist. */
static void hook_write(struct cli *x, const char *name, int64_t revision,
                       const char *value)
{
    const char *key = hook_key(x, name);
    struct cofre_txn *t = cofre_txn_new();
    bool is_written = false;
    cofre_txn_if_number(t, COFRE_STR(key), COFRE_TARGET_MOD_REVISION,
                        COFRE_EQUAL, revision);
    cofre_txn_put(t, true, COFRE_STR(key), COFRE_STR(value), 0);
    if (cofre_txn_commit(x->client, t, &is_written, NULL) != COFRE_OK) {
        hook_exit_failed(x);
    }
    if (!is_written) {
        cli_exit(CLI_EXIT_ERROR, "another client has just %s the hook \"%s\"",
                 revision ? "changed" : "added", name);
    }
    cofre_txn_free(t);
}

/* etcd would store the hook, but post nothing. */
static void hook_check_server(struct cli *x)
{
    Pbt__TimesRequest request = PBT__TIMES_REQUEST__INIT;
    request.after_revision = INT64_MAX;
    if (cofre_call(x->client, RPC_PATH(Times, List), &request.base,
                   &pbt__times_response__descriptor,
                   NULL) == COFRE_UNIMPLEMENTED) {
        cli_exit(CLI_EXIT_ERROR,
                 "this server is etcd, which does not support webhooks");
    }
}

static void run_hook_add(struct cli *x, int argc, char **argv)
{
    struct buf value = BUF_INIT(VALUE_BYTES_MAX);
    if (argc != 2) {
        cli_refuse_usage(x, "hook add requires a prefix and a URL");
    }
    const char *login, *url = hook_read_url(x, argv[1], &login);
    const char *name = pflag_text(&x->flags, "name");
    name = *name ? name : hook_name_of_prefix(x, argv[0]);
    if (!hooks_is_name(slice_str(name))) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "a hook name must consist of at most %d letters, digits, "
                 "hyphens and underscores",
                 HOOKS_NAME_BYTES_MAX);
    }
    const char *key = hook_key(x, name);
    const char *secret = hook_read_secret_flag(x);
    const char *headers = hook_add_login(x, login, hook_read_header_flag(x));
    cli_begin(x, CLI_SIMPLE);
    cli_connect(x, true);
    hook_check_server(x);
    hook_check_free(x, name, key);
    hook_store_secret(x, key, secret);
    hook_store_headers(x, key, url, headers);
    buf_append_byte(&value, '{');
    text_json_field(&value, "prefix", slice_str(argv[0]));
    buf_append_str(&value, ",\"url\":");
    text_json_string(&value, slice_str(url));
    buf_append_str(&value, *login ? ",\"login\":true" : "");
    buf_append_str(&value, *secret ? ",\"signed\":true" : "");
    buf_append_str(&value, *headers ? ",\"headers\":true}" : "}");
    hook_write(x, name, 0, buf_text(&value));
    buf_release(&value);
    printf("Hook %s added\n", name);
    if (pflag_bool(&x->flags, "sign")) {
        printf("Secret: %s\n", secret);
    }
}

static void hook_set_flag(json_t *row, const char *name, bool is_on)
{
    if (is_on) {
        json_object_set_new(row, name, json_true());
    } else {
        json_object_del(row, name);
    }
}

/* The login belongs to the URL, so --header keeps it and --url replaces it.
 * NULL stands for the stored value. */
static const char *hook_merge_headers(struct cli *x, const char *key,
                                      json_t *row, const char *login,
                                      const char *headers)
{
    static const char basic[] = "Authorization: Basic ";
    bool had_login = json_is_true(json_object_get(row, "login"));
    const char *stored = json_is_true(json_object_get(row, "headers")) &&
                                 (!headers || (had_login && !login))
                             ? hook_load_headers(x, key)
                             : "";
    size_t size = had_login && strncmp(stored, basic, sizeof basic - 1) == 0
                      ? strcspn(stored, "\n")
                      : 0;
    login = login ? login
                  : arena_printf(&x->flags.arena, "%.*s", (int)size, stored);
    hook_set_flag(row, "login", *login);
    return hook_add_login(
        x, login, headers ? headers : stored + size + (stored[size] == '\n'));
}

/* The key is written in any case, which ends the pause after a failure. */
static void run_hook_set(struct cli *x, int argc, char **argv)
{
    struct pflag_set *f = &x->flags;
    bool has_secret = pflag_given(f, "secret") || pflag_given(f, "sign");
    bool has_url = pflag_given(f, "url"),
         has_headers = pflag_given(f, "header");
    struct cofre_reply *reply;
    if (argc != 1 || !(has_secret || has_url || has_headers)) {
        cli_refuse_usage(x, "hook set requires a hook name, and --url, "
                            "--secret, --sign or --header");
    }
    const char *login = NULL; /* the stored one is kept */
    const char *new_url =
        has_url ? hook_read_url(x, pflag_text(f, "url"), &login) : NULL;
    const char *key = hook_key(x, argv[0]);
    const char *secret = hook_read_secret_flag(x);
    const char *headers = hook_read_header_flag(x);
    cli_begin(x, CLI_SIMPLE);
    cli_connect(x, true);
    if (cofre_get(x->client, COFRE_STR(key), NULL, &reply) != COFRE_OK) {
        hook_exit_failed(x);
    }
    if (cofre_reply_kv_count(reply) == 0 ||
        !hooks_is_name(slice_str(argv[0]))) {
        cli_exit(CLI_EXIT_ERROR,
                 "hook \"%s\" does not exist; see \"hook list\"", argv[0]);
    }
    struct cofre_kv kv = cofre_reply_kv(reply, 0);
    json_t *row =
        json_loadb(kv.value.data, kv.value.size, JSON_ALLOW_NUL, NULL);
    if (has_url) {
        json_object_set_new(row, "url", json_string(new_url));
    }
    const char *url = json_string_value(json_object_get(row, "url"));
    if (url == NULL || (has_url && strcmp(url, new_url) != 0)) {
        cli_exit(CLI_EXIT_ERROR,
                 "the hook's value or the URL is not valid JSON");
    }
    headers =
        hook_merge_headers(x, key, row, login, has_headers ? headers : NULL);
    if (has_secret) {
        hook_store_secret(x, key, secret);
        hook_set_flag(row, "signed", *secret);
    }
    hook_store_headers(x, key, url, headers);
    hook_set_flag(row, "headers", *headers);
    char *value = json_dumps(row, JSON_COMPACT);
    hook_write(x, argv[0], kv.mod_revision, value);
    free(value);
    json_decref(row);
    cofre_reply_free(reply);
    printf("Hook %s changed\n", argv[0]);
    if (pflag_bool(f, "sign")) {
        printf("Secret: %s\n", secret);
    }
}

static void run_hook_remove(struct cli *x, int argc, char **argv)
{
    bool exists = false;
    if (argc != 1) {
        cli_refuse_usage(x, "hook remove requires a hook name");
    }
    cli_begin(x, CLI_SIMPLE);
    cli_connect(x, true);
    const char *key = hook_key(x, argv[0]);
    const char *progress =
        arena_printf(&x->flags.arena, "%s" HOOKS_PROGRESS, key);
    struct cofre_txn *t = cofre_txn_new();
    cofre_txn_if_number(t, COFRE_STR(key), COFRE_TARGET_CREATE_REVISION,
                        COFRE_GREATER, 0);
    cofre_txn_delete(t, true, COFRE_STR(key), (struct cofre_bytes){0});
    cofre_txn_delete(t, true, COFRE_STR(progress), (struct cofre_bytes){0});
    if (cofre_txn_commit(x->client, t, &exists, NULL) != COFRE_OK) {
        hook_exit_failed(x);
    }
    cofre_txn_free(t);
    if (!exists) {
        cli_exit(CLI_EXIT_ERROR,
                 "hook \"%s\" does not exist; see \"hook list\"", argv[0]);
    }
    hook_store_secret(x, key, "");
    hook_store_headers(x, key, "", "");
    printf("Hook %s removed\n", argv[0]);
}

const struct cli_command cli_hook = {
    .name = "hook",
    .summary = "Commands for webhooks, which post key changes to a URL",
    .group = "Key-value commands",
    .parent = &cli_root,
    .children = (const struct cli_command *const[]){
        &(const struct cli_command){
            .name = "add",
            .arguments = "[options] <prefix> <url>",
            .summary = "Posts each change under a prefix to a URL",
            .details = "Posts each future change to a key with this prefix to "
                       "a URL. The leader retries\neach request until the "
                       "target responds with a 2xx status.\n\n  hook add app/ "
                       "https://example.com/changes\n  hook add app/ "
                       "https://example.com/changes --sign",
            .flags = add_flags,
            .parent = &cli_hook,
            .run = run_hook_add,
        },
        &cli_hook_list,
        &(const struct cli_command){
            .name = "set",
            .arguments = "[options] <name>",
            .summary = "Changes the URL, the secret or the headers of a hook",
            .details = "Updates a hook. Changes that have not been delivered "
                       "yet are kept.\n--header replaces all headers. An empty "
                       "--header or --secret removes them.\n\n  hook set app "
                       "--url https://example.com/moved\n  hook set app "
                       "--header 'Authorization: Bearer TOKEN'",
            .flags = set_flags,
            .parent = &cli_hook,
            .run = run_hook_set,
        },
        CLI_COMMAND(&cli_hook, "remove", "<name>", "Removes a hook", NULL,
                    run_hook_remove),
        NULL}};
