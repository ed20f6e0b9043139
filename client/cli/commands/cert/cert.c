/* cert ca, node, client: create a CA, and certificates signed by it. */
#include <unistd.h>

#include "base/err.h"
#include "cert.h"
#include "cli/commands/backup/backup.h"
#include "init.h"
#include "net/net.h"

enum { HOSTS_MAX = 256 };

/* ---- shared by the cert commands ---- */

static const char *cert_replaced(struct arena *a, const char *path, size_t at,
                                 size_t size, const char *with)
{
    return arena_printf(a, "%.*s%s%s", (int)at, path, with, path + at + size);
}

const char *cli_cert_key_path(struct arena *a, const char *cert_path)
{
    const char *slash = strrchr(cert_path, '/');
    const char *name = slash ? slash + 1 : cert_path;
    const char *dot = strrchr(name, '.'), *word = strstr(name, "cert");
    size_t size = strlen(cert_path);
    size_t stem = dot ? (size_t)(dot - cert_path) : size;
    const char *const all[] = {
        word ? cert_replaced(a, cert_path, (size_t)(word - cert_path), 4, "key")
             : NULL,
        cert_replaced(a, cert_path, stem, size - stem, ".key"),
        cert_replaced(a, cert_path, stem, 0, "-key"),
    };
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        if (all[i] && access(all[i], F_OK) == 0) {
            return all[i];
        }
    }
    return all[1];
}

uint32_t cli_cert_days(struct cli *x, uint32_t initial)
{
    int64_t days = pflag_int(&x->flags, "days");
    bool is_given = pflag_given(&x->flags, "days");
    if (days < 0 || days > UINT32_MAX || (is_given && days == 0)) {
        cli_exit(CLI_EXIT_BAD_ARGS, "--days must be a positive number");
    }
    return is_given ? (uint32_t)days : initial;
}

void cli_cert_fail(int err, const struct buf *why)
{
    cli_exit(err == ERR_IO ? CLI_EXIT_IO : CLI_EXIT_INVALID_INPUT, "%.*s",
             (int)why->size, (const char *)why->data);
}

struct pki_pair *cli_cert_read(const char *path)
{
    struct buf why = BUF_INIT(CLI_CERT_WHY_MAX);
    struct pki_pair *p = NULL;
    int err = pki_read(path, &p, &why);
    if (err) {
        cli_cert_fail(err, &why);
    }
    return p;
}

const char *cli_cert_crl_path(struct cli *x, const char *cert_path)
{
    const char *ca_path = pflag_text(&x->flags, "ca");
    return arena_printf(&x->flags.arena, "%s/" CLI_CERT_CRL,
                        cli_directory_of(x, *ca_path ? ca_path : cert_path));
}

struct pki_pair *cli_cert_ca(struct cli *x, const char *dir)
{
    struct arena *a = &x->flags.arena;
    const char *cert = pflag_text(&x->flags, "ca");
    const char *key = pflag_text(&x->flags, "ca-key");
    struct buf why = BUF_INIT(CLI_CERT_WHY_MAX);
    struct pki_pair *ca = NULL;
    bool is_default = *cert == 0;
    if (is_default) {
        cert = arena_printf(a, "%s/ca.pem", dir);
    }
    if (is_default && access(cert, F_OK) != 0) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "no CA found in %s; create one with \"%s cert ca\", or "
                 "specify yours with --ca",
                 dir, x->program);
    }
    int err =
        pki_read_both(cert, *key ? key : cli_cert_key_path(a, cert), &ca, &why);
    if (err) {
        cli_cert_fail(err, &why);
    }
    if (!pki_is_ca(ca)) {
        cli_exit(
            CLI_EXIT_INVALID_INPUT,
            "%s is not a CA, so certificates signed by it would not be trusted",
            cert);
    }
    buf_release(&why);
    return ca;
}

/* ---- creating certificates ---- */

struct files {
    const char *dir;
    const char *cert;
    const char *key;
};

static struct files files_for(struct cli *x, const char *name)
{
    struct arena *a = &x->flags.arena;
    const char *dir = pflag_text(&x->flags, "dir");
    if (*name == 0 || *name == '.' || strchr(name, '/') || strchr(name, '*')) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "\"%s\" is not a valid name, because it cannot be used as a "
                 "file name",
                 name);
    }
    const char *before =
        strcmp(dir, ".") == 0 ? "" : arena_printf(a, "%s/", dir);
    return (struct files){dir, arena_printf(a, "%s%s.pem", before, name),
                          arena_printf(a, "%s%s.key", before, name)};
}

static void refuse_existing(struct cli *x, const struct files *f)
{
    const char *old = access(f->cert, F_OK) == 0  ? f->cert
                      : access(f->key, F_OK) == 0 ? f->key
                                                  : NULL;
    if (backup_has_private_key(f->key, false)) {
        cli_exit(
            CLI_EXIT_BAD_ARGS,
            "%s is a private key for backups; choose a different name or --dir",
            f->key);
    }
    if (old && !pflag_bool(&x->flags, "force")) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "%s already exists; use \"cert renew\" to extend it, or "
                 "--force to replace it",
                 old);
    }
}

static void cert_make(struct cli *x, const struct files *f,
                      const struct pki_request *r, const struct pki_pair *ca)
{
    struct buf why = BUF_INIT(CLI_CERT_WHY_MAX);
    struct pki_pair *p = NULL;
    int err = pki_make(r, ca, &p, &why);
    if (err == 0) {
        err = pki_make_directory(f->dir, &why);
    }
    if (err == 0) {
        err = pki_save(p, f->cert, f->key, &why);
    }
    if (err) {
        cli_cert_fail(err, &why);
    }
    struct buf text = BUF_INIT(1 << 20);
    buf_printf(&text, "%s: valid until ", f->cert);
    pki_describe_end(p, &text);
    if (pki_has_hosts(p)) {
        buf_append_str(&text, ", for ");
        pki_describe_names(p, &text);
    }
    buf_printf(&text, "\n%s: private key; keep it secret\n", f->key);
    cli_print_buf(&text);
    pki_free(p);
    buf_release(&why);
}

static void run_ca(struct cli *x, int argc, char **argv)
{
    if (argc > 0) {
        cli_refuse_usage(x, "cert ca takes no arguments");
    }
    cli_begin_local(x, CLI_TEXT_ONLY);
    struct files f = files_for(x, "ca");
    const struct pki_request r = {
        .common_name = pflag_text(&x->flags, "name"),
        .days = cli_cert_days(x, CLI_CERT_CA_DAYS),
        .uses = PKI_FOR_SIGNING,
    };
    refuse_existing(x, &f);
    cert_make(x, &f, &r, NULL);
}

static void cert_make_signed(struct cli *x, const struct pki_request *r)
{
    struct files f = files_for(x, r->common_name);
    if (strcmp(r->common_name, "ca") == 0) {
        cli_exit(CLI_EXIT_BAD_ARGS,
                 "%s is reserved for the CA; choose a different name", f.cert);
    }
    refuse_existing(x, &f);
    struct pki_pair *ca = cli_cert_ca(x, f.dir);
    cert_make(x, &f, r, ca);
    if (r->uses == PKI_FOR_CLIENTS) {
        init_note_client(x, f.cert, false);
    }
    pki_free(ca);
}

/* Reads the hosts of a node's certificate; each argument may be a
 * comma-separated list. Adds localhost and its addresses. */
static uint32_t cert_read_hosts(struct cli *x, int argc, char **argv,
                                const char *ret_hosts[HOSTS_MAX])
{
    static const char *const own[] = {"localhost", "127.0.0.1", "::1"};
    uint32_t count = 0;
    for (int i = 0; i < argc; i++) {
        const char *list = argv[i];
        struct slice one;
        while (endpoint_next(&list, &one)) {
            if (count == HOSTS_MAX - 3) {
                cli_exit(CLI_EXIT_BAD_ARGS,
                         "too many hosts (the maximum is %d)", count);
            }
            ret_hosts[count++] = arena_printf(
                &x->flags.arena, "%.*s", (int)one.size, (const char *)one.data);
        }
    }
    for (size_t i = 0; i < sizeof own / sizeof *own; i++) {
        ret_hosts[count++] = own[i];
    }
    return count;
}

static void run_node(struct cli *x, int argc, char **argv)
{
    const char *hosts[HOSTS_MAX];
    if (argc < 1) {
        cli_refuse_usage(x, "cert node requires the node's name");
    }
    cli_begin_local(x, CLI_TEXT_ONLY);
    const struct pki_request r = {
        .common_name = argv[0],
        .hosts = hosts,
        .host_count = cert_read_hosts(x, argc, argv, hosts),
        .days = cli_cert_days(x, CLI_CERT_DAYS),
        .uses = PKI_FOR_SERVERS | PKI_FOR_CLIENTS,
    };
    cert_make_signed(x, &r);
}

static void run_client(struct cli *x, int argc, char **argv)
{
    if (argc != 1) {
        cli_refuse_usage(x, "cert client requires one name");
    }
    cli_begin_local(x, CLI_TEXT_ONLY);
    const struct pki_request r = {
        .common_name = argv[0],
        .days = cli_cert_days(x, CLI_CERT_DAYS),
        .uses = PKI_FOR_CLIENTS,
    };
    cert_make_signed(x, &r);
}

static void cert_run_revoke(struct cli *x, int argc, char **argv)
{
    struct buf why = BUF_INIT(CLI_CERT_WHY_MAX);
    if (argc != 1) {
        cli_refuse_usage(x, "cert revoke requires one certificate file");
    }
    cli_begin_local(x, CLI_TEXT_ONLY);
    const char *list = cli_cert_crl_path(x, argv[0]);
    struct pki_pair *cert = cli_cert_read(argv[0]),
                    *ca = cli_cert_ca(x, cli_directory_of(x, list));
    if (!pki_has_cert(cert) || pki_is_ca(cert)) {
        cli_exit(CLI_EXIT_INVALID_INPUT,
                 "%s is not the certificate of a node or a client", argv[0]);
    }
    int err = pki_revoke(list, argv[0], ca, &why);
    if (err) {
        cli_cert_fail(err, &why);
    }
    printf("%s now lists %s; copy the list to every node.\n", list, argv[0]);
    pki_free(cert);
    pki_free(ca);
}

/* ---- commands ---- */

#define MAKE_FLAGS                                                             \
    {"dir", PFLAG_STRING, ".", "directory for the certificate and key files"}, \
    {                                                                          \
        "force", PFLAG_BOOL, "false", "overwrite existing files"               \
    }

static const struct pflag ca_flags[] = {
    MAKE_FLAGS,
    {"days", PFLAG_INT, "3650", "validity period in days"},
    {"name", PFLAG_STRING, "cofre CA", "name of the CA"},
    {NULL}};
static const struct pflag signed_flags[] = {
    MAKE_FLAGS,
    CLI_CERT_CA_FLAGS,
    {"days", PFLAG_INT, "365", "validity period in days"},
    {NULL}};

static const struct pflag revoke_flags[] = {CLI_CERT_CA_FLAGS, {NULL}};

static const struct cli_command ca_command = {
    .name = "ca",
    .arguments = "[options]",
    .summary =
        "Creates a CA: ca.pem, which nodes and clients trust, and ca.key",
    .details = "Creates a CA: ca.pem, which nodes and clients trust, and "
               "ca.key.\n\nAnyone who has ca.key can issue certificates that "
               "all nodes and clients accept.\nKeep it on a machine that does "
               "not run a node.",
    .flags = ca_flags,
    .parent = &cli_cert,
    .run = run_ca,
};
static const struct cli_command node_command = {
    .name = "node",
    .arguments = "[options] <name> [host...]",
    .summary = "Creates a node certificate for client and peer connections",
    .details =
        "Creates NAME.pem and NAME.key for a node's client and peer "
        "connections.\n\nThe certificate is valid for the name, localhost and "
        "the listed hosts, which can\nbe host names, IP addresses, or *.NAME "
        "for all hosts in a domain.\n\n  cert node n1 n1.example.com "
        "192.0.2.10\n  cert node cofre '*.cofre.default.svc'",
    .flags = signed_flags,
    .parent = &cli_cert,
    .run = run_node,
};
const struct cli_command cli_cert = {
    .name = "cert",
    .summary = "Creates, renews and inspects TLS certificates",
    .group = "Utility commands",
    .parent = &cli_root,
    .children = (const struct cli_command *const[]){
        &ca_command, &node_command,
        CLI_COMMAND(&cli_cert, "client", "[options] <name>",
                    "Creates a client certificate for a user, such as root",
                    signed_flags, run_client),
        CLI_COMMAND(&cli_cert, "revoke", "[options] <certificate>",
                    "Adds a certificate to revoked.crl, next to the CA",
                    revoke_flags, cert_run_revoke),
        &cli_cert_renew, &cli_cert_show, NULL}};
