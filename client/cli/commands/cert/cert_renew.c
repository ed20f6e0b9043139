/* cert renew: extends certificates, also those made by other programs. */
#include <libgen.h>
#include <unistd.h>

#include "base/text.h"
#include "init.h"

enum { DAY_S = 24 * 3600 };

struct renewal {
    const char *path;
    const char *key_path; /* from cli_cert_key_path() */
    struct pki_pair *cert;
    bool is_self_signed;
    bool has_key_inside; /* certificate and key are in one file */
    bool new_key;
};

static struct renewal begin_renewal(struct cli *x, const char *path)
{
    struct renewal r = {
        .path = path,
        .key_path = cli_cert_key_path(&x->flags.arena, path),
        .cert = cli_cert_read(path),
        .new_key = pflag_bool(&x->flags, "new-key"),
    };
    if (!pki_has_cert(r.cert)) {
        cli_exit(CLI_EXIT_INVALID_INPUT,
                 "%s is a key; specify its certificate instead", path);
    }
    r.is_self_signed = pki_is_signed_by(r.cert, r.cert);
    r.has_key_inside = pki_has_key(r.cert);
    return r;
}

static struct pki_pair *find_ca(struct cli *x, const struct renewal *r)
{
    char *path = arena_strdup(&x->flags.arena, r->path);
    struct pki_pair *ca = cli_cert_ca(x, dirname(path));
    if (!pki_is_signed_by(r->cert, ca)) {
        cli_exit(CLI_EXIT_INVALID_INPUT,
                 "%s was signed by a different CA; specify that CA with --ca, "
                 "or create a new certificate",
                 r->path);
    }
    return ca;
}

static void cert_renew_renew(struct cli *x, struct renewal *r)
{
    struct buf why = BUF_INIT(CLI_CERT_WHY_MAX);
    struct pki_pair *ca = NULL;
    uint32_t days =
        cli_cert_days(x, pki_is_ca(r->cert) ? CLI_CERT_CA_DAYS : CLI_CERT_DAYS);
    if (r->new_key && pki_is_ca(r->cert)) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "%s is a CA, and a new key would invalidate every certificate "
                 "it has signed; use \"cert ca\" to create a new CA",
                 r->path);
    }
    int err;
    /* A self-signed certificate is signed with its old key again, and a new key
     * may replace only the certificate's own key file. */
    if (!r->has_key_inside && (r->is_self_signed || r->new_key)) {
        pki_free(r->cert);
        err = pki_read_both(r->path, r->key_path, &r->cert, &why);
        if (err) {
            cli_cert_fail(err, &why);
        }
    }
    if (!r->is_self_signed) {
        ca = find_ca(x, r);
    }
    err = pki_renew(r->cert, ca, days, r->new_key, &why);
    if (err == 0) {
        err = pki_save(r->cert, r->path,
                       r->has_key_inside ? r->path
                       : r->new_key      ? r->key_path
                                         : NULL,
                       &why);
    }
    if (err) {
        cli_cert_fail(err, &why);
    }
    pki_free(ca);
}

/* A new serial number would make a revoked key valid again. */
static bool cert_renew_would_revive(struct cli *x, const struct renewal *r)
{
    struct buf why = BUF_INIT(CLI_CERT_WHY_MAX);
    const char *list = cli_cert_crl_path(x, r->path);
    bool is_revoked = false;
    int err = r->new_key || r->is_self_signed || access(list, F_OK) != 0
                  ? 0
                  : pki_is_revoked(list, r->cert, &is_revoked, &why);
    if (err) {
        cli_cert_fail(err, &why);
    }
    return is_revoked;
}

static void run_renew(struct cli *x, int argc, char **argv)
{
    if (argc < 1) {
        cli_refuse_usage(x, "cert renew requires a certificate file");
    }
    cli_begin_local(x, CLI_TEXT_ONLY);
    const char *time = pflag_text(&x->flags, "within");
    int64_t days = 0, ns = 0;
    if (text_parse_i64(time, 0, &days) != 0 &&
        cli_parse_duration(time, &ns) != 0) {
        cli_exit(CLI_EXIT_BAD_ARGS, "--within must be a number of days, or a "
                                    "duration such as 30d or 12h");
    }
    for (int i = 0; i < argc; i++) {
        struct renewal r = begin_renewal(x, argv[i]);
        struct buf text = BUF_INIT(CLI_CERT_WHY_MAX);
        bool is_due = !pflag_given(&x->flags, "within") ||
                      (ns ? pki_seconds_left(r.cert) < cli_whole_seconds(ns)
                          : pki_seconds_left(r.cert) / DAY_S < days);
        if (is_due && cert_renew_would_revive(x, &r)) {
            printf("%s: not renewed, because it is revoked\n", r.path);
            pki_free(r.cert);
            continue;
        }
        if (is_due) {
            cert_renew_renew(x, &r);
            init_note_client(x, r.path, true);
        }
        buf_printf(&text, "%s: %svalid until ", r.path,
                   is_due ? "" : "not renewed, ");
        pki_describe_end(r.cert, &text);
        buf_append_byte(&text, '\n');
        cli_print_buf(&text);
        pki_free(r.cert);
    }
}

static const struct pflag renew_flags[] = {
    CLI_CERT_CA_FLAGS,
    {"days", PFLAG_INT, "0",
     "validity period in days (0: 365, or 3650 for a CA)"},
    {"new-key", PFLAG_BOOL, "false",
     "also generate a new key of the same type"},
    {"within", PFLAG_STRING, "0",
     "renew only certificates that expire within this many days, or within a "
     "duration such as 12h"},
    {NULL}};

const struct cli_command cli_cert_renew = {
    .name = "renew",
    .arguments = "[options] <certificate>...",
    .summary = "Renews certificates, keeping their names, usages and keys",
    .details = "Renews certificates, keeping their names, usages and "
               "keys.\n\nNodes use the new files for new connections. To renew "
               "certificates that expire\nwithin a month, run this daily:\n\n  "
               "cert renew --within 30 *.pem",
    .flags = renew_flags,
    .parent = &cli_cert,
    .run = run_renew,
};
