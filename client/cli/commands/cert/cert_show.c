/* cert show: describes certificates and keys, also those made by other
 * programs. */
#include <unistd.h>

#include "cert.h"

struct entry {
    const char *path;
    struct pki_pair *held;
};

/* All files are described first; then the command fails with the first problem.
 */
struct shown {
    struct arena *arena;
    struct entry *files;
    size_t count;
    struct buf text;
    const char *problem;
};

static void add_problem(struct shown *s, const char *path, const char *what)
{
    if (s->problem == NULL) {
        s->problem = arena_printf(s->arena, "%s %s", path, what);
    }
}

/* ---- keys ---- */

/* Returns the path of the given file that has only the certificate's key; NULL:
 * none of them. */
static const char *cert_show_find_key(const struct shown *s,
                                      const struct pki_pair *cert)
{
    for (size_t i = 0; i < s->count; i++) {
        const struct pki_pair *p = s->files[i].held;
        if (!pki_has_cert(p) && pki_is_key_of(p, cert)) {
            return s->files[i].path;
        }
    }
    return NULL;
}

static void show_key_beside(struct shown *s, const struct entry *e)
{
    const char *path = cli_cert_key_path(s->arena, e->path);
    if (access(path, F_OK) != 0) {
        buf_append_str(&s->text, "; no key file next to the certificate");
        return;
    }
    struct pki_pair *p = cli_cert_read(path);
    if (pki_has_key(p) && pki_is_key_of(p, e->held)) {
        buf_printf(&s->text, ", in %s", path);
    } else {
        buf_printf(&s->text, "; %s contains a DIFFERENT key", path);
        add_problem(s, path, "does not match the certificate next to it");
    }
    pki_free(p);
}

static void show_key(struct shown *s, const struct entry *e)
{
    const char *path = cert_show_find_key(s, e->held);
    buf_append_str(&s->text, "  key         ");
    pki_describe_key(e->held, &s->text);
    if (pki_has_key(e->held)) {
        buf_append_str(&s->text, ", in the same file");
    } else if (path) {
        buf_printf(&s->text, ", in %s", path);
    } else {
        show_key_beside(s, e);
    }
    buf_append_byte(&s->text, '\n');
}

static void show_lone_key(struct shown *s, const struct entry *e)
{
    bool has_certs = false, is_known = false;
    for (size_t i = 0; i < s->count; i++) {
        const struct pki_pair *p = s->files[i].held;
        has_certs = has_certs || pki_has_cert(p);
        is_known = is_known || (pki_has_cert(p) && pki_is_key_of(e->held, p));
    }
    buf_printf(&s->text, "%s: a private key\n  key         ", e->path);
    pki_describe_key(e->held, &s->text);
    if (has_certs && !is_known) {
        buf_append_str(&s->text, ", matches NONE of these certificates");
        add_problem(s, e->path, "does not match any of the certificates");
    }
    buf_append_byte(&s->text, '\n');
}

/* ---- signatures ---- */

/* Describes the signature if one of the given files is a CA. */
static void show_signature(struct shown *s, const struct entry *e)
{
    const char *ca = NULL;
    for (size_t i = 0; i < s->count; i++) {
        const struct entry *other = &s->files[i];
        if (other == e || !pki_has_cert(other->held) ||
            !pki_is_ca(other->held)) {
            continue;
        }
        ca = other->path;
        if (!pki_is_signed_by(e->held, other->held)) {
            continue;
        }
        buf_printf(&s->text, "  signature   made by the CA in %s", ca);
        if (!pki_names_ca(e->held, other->held)) {
            buf_append_str(
                &s->text,
                ", but it refers to a DIFFERENT certificate of that CA");
            add_problem(s, e->path,
                        "refers to a different certificate of its CA; many "
                        "programs will reject it until it is renewed");
        }
        buf_append_byte(&s->text, '\n');
        return;
    }
    if (ca) {
        buf_printf(&s->text, "  signature   NOT made by the CA in %s\n", ca);
        add_problem(s, e->path, "was signed by a different CA");
    }
}

static void cert_show_file(struct shown *s, const struct entry *e)
{
    if (!pki_has_cert(e->held)) {
        show_lone_key(s, e);
        return;
    }
    buf_printf(&s->text, "%s: a certificate\n", e->path);
    pki_describe(e->held, &s->text);
    show_key(s, e);
    if (!pki_is_signed_by(e->held, e->held)) {
        show_signature(s, e);
    }
    if (pki_seconds_left(e->held) < 0) {
        add_problem(s, e->path, "has expired");
    }
}

static void run_show(struct cli *x, int argc, char **argv)
{
    struct arena *a = &x->flags.arena;
    struct shown s = {.arena = a, .text = BUF_INIT(16 << 20)};
    if (argc < 1) {
        cli_refuse_usage(x, "cert show requires a file");
    }
    cli_begin_local(x, CLI_TEXT_ONLY);
    s.files = arena_alloc(a, (size_t)argc * sizeof *s.files);
    for (; s.count < (size_t)argc; s.count++) {
        const char *path = argv[s.count];
        s.files[s.count] = (struct entry){path, cli_cert_read(path)};
    }
    for (size_t i = 0; i < s.count; i++) {
        cert_show_file(&s, &s.files[i]);
    }
    cli_print_buf(&s.text);
    for (size_t i = 0; i < s.count; i++) {
        pki_free(s.files[i].held);
    }
    if (s.problem) {
        cli_exit(CLI_EXIT_ERROR, "%s", s.problem);
    }
}

const struct cli_command cli_cert_show = {
    .name = "show",
    .arguments = "<file>...",
    .summary = "Shows certificate details and checks that the keys match",
    .details = "Shows certificate details and checks that the keys "
               "match.\n\nKeys are looked up among the given files and next to "
               "each certificate. Pass a\nCA as well to check that it signed "
               "the certificates. The exit status is 1 if a\ncertificate has "
               "expired, or if its key or CA does not match.",
    .parent = &cli_cert,
    .run = run_show,
};
