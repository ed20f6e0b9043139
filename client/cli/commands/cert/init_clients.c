/*
 * The certificates of applications. The operator's directory has:
 *
 *   clients/NAME.pem, NAME.key   for each client in cluster.yaml
 *   clients/NAME.pem.old         its predecessor, which may still be in use
 *   issued-clients/NAME          all certificates that it has had
 *   noted/FILE                   a copy of a certificate from `cert client`
 */
#include <dirent.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "base/text.h"
#include "init.h"

enum { DAY_S = 24 * 3600, EXPIRED_DAYS_SHOWN = 30 };

static struct init_names init_list_files(const struct init *c,
                                         const char *directory)
{
    struct dirent **entries = NULL;
    int count = scandir(init_path(c, INIT_OPERATOR, directory), &entries, NULL,
                        alphasort);
    struct init_names names = {
        arena_alloc(c->arena, (size_t)(count + 2) * sizeof(char *))};
    for (int i = 0; i < count; i++) {
        if (entries[i]->d_name[0] != '.') {
            names.list[names.count++] =
                arena_strdup(c->arena, entries[i]->d_name);
        }
        free(entries[i]);
    }
    free(entries);
    return names;
}

static struct init_identity init_client(const struct init *c, const char *name)
{
    return (struct init_identity){
        .label = arena_printf(c->arena, "client %s", name),
        .cert = arena_printf(c->arena, INIT_OPERATOR "/clients/%s.pem", name),
        .key = arena_printf(c->arena, INIT_OPERATOR "/clients/%s.key", name),
        .issued = arena_printf(c->arena, "issued-clients/%s", name)};
}

void init_issue_clients(const struct init *c)
{
    const struct init_names *wanted = &c->declared->clients;
    const struct init_names files = init_list_files(c, "clients");
    for (size_t i = 0; i < files.count; i++) {
        if (!text_ends_with(files.list[i], ".pem")) {
            continue;
        }
        const char *name = arena_printf(
            c->arena, "%.*s", (int)(strlen(files.list[i]) - strlen(".pem")),
            files.list[i]);
        const struct init_identity client = init_client(c, name);
        if (!init_has_name(wanted, name) &&
            init_has(c, INIT_OPERATOR, client.issued)) {
            init_revoke_identity(c, &client);
            printf("Any certificate for %s from \"cert client\" stays valid "
                   "until you run \"cert revoke\", or delete the user.\n",
                   name);
            init_retire(c, init_path(c, ".", client.key));
            init_retire(c, init_path(c, ".", client.cert));
        }
    }
    for (size_t i = 0; i < wanted->count; i++) {
        const struct init_identity client = init_client(c, wanted->list[i]);
        const struct pki_request r = {.common_name = wanted->list[i],
                                      .days = CLI_CERT_DAYS,
                                      .uses = PKI_FOR_CLIENTS};
        bool had_one = init_has(c, ".", client.cert);
        const struct slice old =
            had_one ? init_read(c, ".", client.cert) : slice_str("");
        init_make_directory(init_path(c, INIT_OPERATOR, "clients"));
        if (init_issue_identity(c, &client, r, false) && had_one) {
            init_write(c, ".", arena_printf(c->arena, "%s.old", client.cert),
                       old);
        }
    }
}

/* ---- expiry ---- */

void init_note_client(struct cli *x, const char *path, bool is_renewal)
{
    const char *ca = pflag_text(&x->flags, "ca");
    struct arena *a = &x->flags.arena;
    const char *directory = cli_directory_of(x, *ca ? ca : path);
    const char *copy =
        arena_printf(a, "%s/noted/%s", directory, basename(path));
    struct buf bytes = BUF_INIT(1 << 20);
    struct pki_pair *p = cli_cert_read(path);
    pki_append_certificate(p, &bytes);
    if (access(is_renewal ? copy : arena_printf(a, "%s/ca.state", directory),
               F_OK) == 0 &&
        (file_make_directory(cli_directory_of(x, copy), &(bool){false}) != 0 ||
         file_put(copy, buf_slice(&bytes)) != 0)) {
        fprintf(stderr,
                "Warning: cannot write %s, so nothing will warn of this "
                "certificate's expiry\n",
                copy);
    }
    pki_free(p);
    buf_release(&bytes);
}

/* Skips a certificate that the cluster no longer accepts for another reason. */
static void init_visit(const struct init *c, const char *name,
                       const char *label, init_visitor *visit, void *ctx)
{
    struct buf why = BUF_INIT(CLI_CERT_WHY_MAX);
    struct pki_pair *p = NULL;
    const char *path = init_path(c, INIT_OPERATOR, name);
    bool is_revoked = false;
    if (pki_read(path, &p, &why) == 0 && pki_has_cert(p) &&
        pki_is_revoked(init_path(c, INIT_OPERATOR, CLI_CERT_CRL), p,
                       &is_revoked, &why) == 0 &&
        !is_revoked &&
        pki_file_is_signed_by(path,
                              init_path(c, INIT_OPERATOR, "trusted.pem")) &&
        pki_seconds_left(p) > -EXPIRED_DAYS_SHOWN * DAY_S) {
        visit(ctx, label, p);
    }
    pki_free(p);
    buf_release(&why);
}

void init_each_certificate(const struct init *c, init_visitor *visit, void *ctx)
{
    const struct init_names clients = init_list_files(c, "clients"),
                            noted = init_list_files(c, "noted");
    init_visit(c, "ca.pem", "the CA", visit, ctx);
    init_visit(c, "root.pem", "the operator (root)", visit, ctx);
    for (size_t i = 0; i < clients.count; i++) {
        const char *file = clients.list[i];
        bool is_old = text_ends_with(file, ".pem.old");
        int size = (int)(strlen(file) - strlen(is_old ? ".pem.old" : ".pem"));
        if (is_old || text_ends_with(file, ".pem")) {
            init_visit(
                c, arena_printf(c->arena, "clients/%s", file),
                arena_printf(
                    c->arena, "client %.*s%s", size, file,
                    is_old ? ", unless it has been given the new certificate"
                           : ""),
                visit, ctx);
        }
    }
    for (size_t i = 0; i < noted.count; i++) {
        init_visit(c, arena_printf(c->arena, "noted/%s", noted.list[i]),
                   arena_printf(c->arena,
                                "%s, which only \"cert renew\" renews",
                                noted.list[i]),
                   visit, ctx);
    }
}

static void init_warn_of_one(void *ctx, const char *label,
                             const struct pki_pair *p)
{
    struct buf end = BUF_INIT(SIZE_MAX);
    pki_describe_end(p, &end);
    if (pki_seconds_left(p) < INIT_RENEW_WITHIN_S) {
        printf("Warning: a certificate is valid only until %s: %s\n",
               buf_text(&end), label);
    }
    buf_release(&end);
}

void init_warn_of_expiry(const struct init *c)
{
    init_each_certificate(c, init_warn_of_one, NULL);
}
