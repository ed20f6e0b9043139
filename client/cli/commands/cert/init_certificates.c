/*
 * The certificates of init. The operator's directory has:
 *
 *   ca-N.pem, ca-N.key   every CA that the cluster has had
 *   ca.state             the number of rotation steps taken so far
 *   ca.pem, ca.key       links to the CA that signs, for the cert commands
 *   trusted.pem          the CAs that nodes and clients must trust
 *   trust.log            a line for each state of the CAs and the revocations
 *   issued/OWNER         all certificates that a host or the operator has had
 *   retired-XXXXXX/      a key or a host's directory that is no longer used
 */
#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

#include "base/address.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/text.h"
#include "init.h"

enum { RENEWAL_GAIN_S = 24 * 3600 };

/* The last step that was taken. */
enum { FINISHED, TRUSTING, SIGNING, STEPS };
static const char *const step_names[STEPS] = {"finish", "trust", "sign"};

/* Keeps the key if it exists. */
static void init_make_pair(struct pki_request r, const struct pki_pair *ca,
                           const char *cert_path, const char *key_path)
{
    struct buf why = BUF_INIT(CLI_CERT_WHY_MAX);
    struct pki_pair *made = NULL, *key = access(key_path, F_OK) == 0
                                             ? cli_cert_read(key_path)
                                             : NULL;
    if (key && !pki_has_key(key)) {
        cli_exit(CLI_EXIT_INVALID_INPUT, "%s contains no key", key_path);
    }
    r.key = key;
    int err = pki_make(&r, ca, &made, &why);
    err = err || !ca ? err : pki_check_issued(made, ca, r.uses, &why);
    err = err ? err : pki_save(made, cert_path, key ? NULL : key_path, &why);
    if (err) {
        cli_cert_fail(err, &why);
    }
    pki_free(made);
    pki_free(key);
}

/* ---- the CA ---- */

static const char *init_ca_name(const struct init *c, uint64_t number,
                                const char *suffix)
{
    return arena_printf(c->arena, "ca-%" PRIu64 ".%s", number, suffix);
}

struct pki_pair *init_read_own_ca(struct cli *x)
{
    if (!*pflag_text(&x->flags, "ca")) {
        if (pflag_given(&x->flags, "ca") || pflag_given(&x->flags, "ca-key")) {
            cli_refuse_usage(x, "--ca must name a certificate file");
        }
        return NULL;
    }
    struct pki_pair *ca = cli_cert_ca(x, ".");
    if (pki_seconds_left(ca) <= 0) {
        cli_exit(CLI_EXIT_INVALID_INPUT, "%s has expired",
                 pflag_text(&x->flags, "ca"));
    }
    return ca;
}

static void init_make_ca(const struct init *c, uint64_t number)
{
    const char *cert =
        init_path(c, INIT_OPERATOR, init_ca_name(c, number, "pem"));
    const char *key =
        init_path(c, INIT_OPERATOR, init_ca_name(c, number, "key"));
    if (c->own_ca) {
        struct buf why = BUF_INIT(CLI_CERT_WHY_MAX);
        int err = pki_save(c->own_ca, cert, key, &why);
        if (err) {
            cli_cert_fail(err, &why);
        }
        return;
    }
    const struct pki_request r = {
        .common_name = arena_printf(c->arena, "cofre CA %" PRIu64, number),
        .days = CLI_CERT_CA_DAYS,
        .uses = PKI_FOR_SIGNING};
    init_make_pair(r, NULL, cert, key);
}

bool init_has_taken_step(const struct init *c, const char *rotation_step)
{
    uint64_t count = 0;
    return text_parse_u64(init_read_text(c, "ca.state"), 10, &count) == 0 &&
           strcmp(rotation_step, step_names[count % STEPS]) == 0;
}

/* Returns the number of steps, including this one. Repeating the last step
 * changes nothing. */
static uint64_t init_rotate(const struct init *c, const char *step)
{
    uint64_t count = 0;
    if (!init_has(c, INIT_OPERATOR, "ca.state") &&
        !init_has(c, INIT_OPERATOR, "ca.pem")) {
        init_make_ca(c, 1);
    } else if (text_parse_u64(init_read_text(c, "ca.state"), 10, &count) != 0) {
        cli_exit(CLI_EXIT_INVALID_INPUT, "%s is missing or invalid",
                 init_path(c, INIT_OPERATOR, "ca.state"));
    }
    if (*step && strcmp(step, step_names[count % STEPS]) != 0) {
        count++;
        if (strcmp(step, step_names[count % STEPS]) != 0) {
            cli_exit(CLI_EXIT_BAD_ARGS, "the next step is %srotate-ca %s",
                     c->declared ? "" : "--", step_names[count % STEPS]);
        }
        if (count % STEPS == TRUSTING) {
            init_make_ca(c, count / STEPS + 2);
        }
    } else if (*step && c->own_ca && count % STEPS == TRUSTING) {
        init_make_ca(c,
                     count / STEPS + 2); /* the other one has signed nothing */
    }
    init_printf(c, INIT_OPERATOR, "ca.state", "%" PRIu64 "\n", count);
    return count;
}

/* A copy of the directory may have a file in place of the link. */
static const char *init_link_ca(const struct init *c, uint64_t number,
                                const char *suffix)
{
    const char *name = arena_printf(c->arena, "ca.%s", suffix),
               *link = init_path(c, INIT_OPERATOR, name);
    bool is_known = !init_has(c, INIT_OPERATOR, name);
    for (uint64_t i = number; i > 0 && !is_known; i--) {
        is_known =
            slice_eq(init_read(c, INIT_OPERATOR, name),
                     init_read(c, INIT_OPERATOR, init_ca_name(c, i, suffix)));
    }
    if (!is_known) {
        cli_exit(CLI_EXIT_INVALID_INPUT,
                 "%s was not created by init; move it elsewhere", link);
    }
    unlink(link);
    if (symlink(init_ca_name(c, number, suffix), link) != 0) {
        cli_exit(CLI_EXIT_IO, "cannot create %s: %s", link, strerror(errno));
    }
    return link;
}

void init_open_ca(struct init *c, const char *rotation_step)
{
    struct buf why = BUF_INIT(CLI_CERT_WHY_MAX), trusted = BUF_INIT(SIZE_MAX);
    uint64_t count = init_rotate(c, rotation_step);
    uint64_t oldest = count / STEPS + 1,
             signer = oldest + (count % STEPS == SIGNING),
             newest = oldest + (count % STEPS != FINISHED);
    int err = pki_read_both(init_link_ca(c, signer, "pem"),
                            init_link_ca(c, signer, "key"), &c->ca, &why);
    /* A list that has been lost must not be replaced by an empty one. */
    if (err == 0 && !init_has(c, INIT_OPERATOR, "trusted.pem")) {
        err = pki_revoke(init_path(c, INIT_OPERATOR, CLI_CERT_CRL), NULL, c->ca,
                         &why);
    }
    if (err) {
        cli_cert_fail(err, &why);
    }
    for (uint64_t i = oldest; i <= newest; i++) {
        /* The issuers of an intermediate could certify anyone as root. */
        struct pki_pair *ca = cli_cert_read(
            init_path(c, INIT_OPERATOR, init_ca_name(c, i, "pem")));
        if (!pki_has_cert(ca)) {
            cli_exit(CLI_EXIT_INVALID_INPUT, "%s has no certificate",
                     init_ca_name(c, i, "pem"));
        }
        pki_append_certificate(ca, &trusted);
        pki_free(ca);
    }
    init_write(c, INIT_OPERATOR, "trusted.pem", buf_slice(&trusted));
    buf_release(&trusted);
    if (oldest != newest && c->declared && !c->is_repeated) {
        printf("The CA is being rotated; the last step was rotate-ca %s.\n",
               step_names[count % STEPS]);
    } else if (oldest != newest && !c->declared) {
        printf("The CA is being rotated. Install this step on all hosts before "
               "--rotate-ca %s.\n",
               step_names[(count + 1) % STEPS]);
    }
}

void init_log_trust(const struct init *c, const char *digest)
{
    struct slice cas = init_read(c, INIT_OPERATOR, "trusted.pem"),
                 revoked = init_read(c, INIT_OPERATOR, CLI_CERT_CRL);
    const char *log = init_read_text(c, "trust.log"),
               *line = arena_printf(c->arena, "%s %08" PRIx32 " %08" PRIx32,
                                    init_read_text(c, "ca.state"),
                                    crc32c(0, cas.data, cas.size),
                                    crc32c(0, revoked.data, revoked.size));
    line = digest ? arena_printf(c->arena, "%s %s", line, digest) : line;
    if (!slice_ends(slice_str(log), slice_str(line))) {
        /* A state that returns gets a line of its own. */
        const char *offset =
            digest ? arena_printf(c->arena, "%zu ", strlen(log)) : "";
        init_printf(c, INIT_OPERATOR, "trust.log", "%s%s%s%s\n", log,
                    *log ? "\n" : "", offset, line);
    }
}

/* ---- any certificate ---- */

static void init_record_issued(const struct init *c,
                               const struct init_identity *who)
{
    const struct slice cert = init_read(c, ".", who->cert);
    const char *all =
        arena_printf(c->arena, "%s\n", init_read_text(c, who->issued));
    if (!memmem(all, strlen(all), cert.data, cert.size)) {
        init_make_directory(
            cli_directory_of(c->x, init_path(c, INIT_OPERATOR, who->issued)));
        init_printf(c, INIT_OPERATOR, who->issued, "%s%.*s", all,
                    (int)cert.size, cert.data);
    }
}

/* A certificate is public, so a leaked key would work again with a renewed one.
 * A revocation and a new CA therefore retire the key. */
static bool init_needs_certificate(const struct init *c,
                                   const struct init_identity *who)
{
    struct buf why = BUF_INIT(CLI_CERT_WHY_MAX);
    struct pki_pair *p = NULL;
    const char *key_path = init_path(c, ".", who->key);
    bool is_revoked = false,
         is_readable = pki_read_both(init_path(c, ".", who->cert), key_path, &p,
                                     &why) == 0;
    if (is_readable && pki_is_revoked(init_path(c, INIT_OPERATOR, CLI_CERT_CRL),
                                      p, &is_revoked, &why) != 0) {
        cli_cert_fail(ERR_INVALID, &why);
    }
    if (is_revoked) {
        init_revoke_identity(c, who);
    }
    bool keeps_key = is_readable && !is_revoked && pki_is_signed_by(p, c->ca);
    if (!keeps_key) {
        init_retire(c, key_path);
    }
    if (keeps_key) {
        /* The operator may have issued it, and a removal must revoke it too. */
        init_record_issued(c, who);
    }
    /* No certificate outlasts its CA, so a renewal may gain nothing. */
    bool is_due = !keeps_key || (pki_seconds_left(p) < INIT_RENEW_WITHIN_S &&
                                 pki_seconds_left(p) + RENEWAL_GAIN_S <
                                     pki_seconds_left(c->ca));
    pki_free(p);
    buf_release(&why);
    return is_due;
}

bool init_issue_identity(const struct init *c, const struct init_identity *who,
                         struct pki_request r, bool is_forced)
{
    bool is_due = init_needs_certificate(c, who) || is_forced;
    if (is_due) {
        init_make_pair(r, c->ca, init_path(c, ".", who->cert),
                       init_path(c, ".", who->key));
        printf("%s a certificate for %s.\n",
               c->is_dry ? "Would issue" : "Issued", who->label);
    }
    init_record_issued(c, who);
    return is_due;
}

void init_revoke_identity(const struct init *c, const struct init_identity *who)
{
    struct buf why = BUF_INIT(CLI_CERT_WHY_MAX);
    int err = pki_revoke(init_path(c, INIT_OPERATOR, CLI_CERT_CRL),
                         init_path(c, INIT_OPERATOR, who->issued), c->ca, &why);
    if (err) {
        cli_cert_fail(err, &why);
    }
    printf("%s the certificates of %s.\n",
           c->is_dry ? "Would revoke" : "Revoked", who->label);
}

/* ---- hosts and root ---- */

static struct init_identity init_identity_of(const struct init *c,
                                             const char *owner)
{
    bool is_host = strcmp(owner, INIT_OPERATOR) != 0;
    const char *stem =
        arena_printf(c->arena, "%s/%s", owner, is_host ? "node" : "root");
    return (struct init_identity){is_host ? owner : "root",
                                  arena_printf(c->arena, "%s.pem", stem),
                                  arena_printf(c->arena, "%s.key", stem),
                                  arena_printf(c->arena, "issued/%s", owner)};
}

static struct init_names init_present_names(const struct init *c,
                                            const char *host)
{
    struct buf why = BUF_INIT(CLI_CERT_WHY_MAX), list = BUF_INIT(SIZE_MAX);
    struct pki_pair *p = NULL;
    if (pki_read(init_path(c, host, "node.pem"), &p, &why) == 0 &&
        pki_has_cert(p)) {
        pki_list_hosts(p, &list);
    }
    const struct init_names names = init_split_lines(c->arena, buf_text(&list));
    pki_free(p);
    buf_release(&list);
    buf_release(&why);
    return names;
}

static struct init_names init_member_names(const struct init *c,
                                           const char *host)
{
    return init_split_lines(c->arena,
                            arena_printf(c->arena,
                                         "%s\n" INIT_MEMBER_NAME
                                         "\nlocalhost\n127.0.0.1\n::1",
                                         host));
}

/* Returns `first`, followed by the names of `second` that it lacks. */
static struct init_names init_unite(const struct init *c,
                                    struct init_names first,
                                    struct init_names second)
{
    struct init_names all = {arena_alloc(
        c->arena, (first.count + second.count + 1) * sizeof(char *))};
    for (size_t i = 0; i < first.count + second.count; i++) {
        const char *name =
            i < first.count ? first.list[i] : second.list[i - first.count];
        bool has = false;
        for (size_t k = 0; k < all.count && i >= first.count; k++) {
            has |= address_host_equal(all.list[k], name);
        }
        if (!has) {
            all.list[all.count++] = name;
        }
    }
    return all;
}

void init_try_own_ca(const struct init *c, const struct init_hosts *hosts,
                     struct init_names names)
{
    struct buf why = BUF_INIT(CLI_CERT_WHY_MAX);
    for (size_t i = 0; c->own_ca && i < hosts->count; i++) {
        const struct init_names all =
            init_unite(c, init_member_names(c, hosts->list[i]), names);
        const struct pki_request r = {.common_name = INIT_MEMBER_NAME,
                                      .hosts = all.list,
                                      .host_count = (uint32_t)all.count,
                                      .days = CLI_CERT_DAYS,
                                      .uses =
                                          PKI_FOR_SERVERS | PKI_FOR_CLIENTS};
        struct pki_pair *p = NULL;
        if (pki_make(&r, c->own_ca, &p, &why) != 0 ||
            pki_check_issued(p, c->own_ca, r.uses, &why) != 0) {
            cli_exit(CLI_EXIT_INVALID_INPUT, "--ca cannot certify %s: %s",
                     hosts->list[i], buf_text(&why));
        }
        pki_free(p);
    }
}

struct init_names init_extra_names(const struct init *c, const char *host)
{
    const struct init_names needed = init_member_names(c, host),
                            all = init_unite(c, needed,
                                             init_present_names(c, host));
    return (struct init_names){all.list + needed.count,
                               all.count - needed.count};
}

/* Without cluster.yaml, a certificate keeps the names that it has. */
void init_issue(const struct init *c, const char *owner)
{
    const struct init_identity who = init_identity_of(c, owner);
    struct pki_request r = {
        .common_name = "root", .days = CLI_CERT_DAYS, .uses = PKI_FOR_CLIENTS};
    bool has_other_names = false;
    if (strcmp(owner, INIT_OPERATOR) != 0) {
        const struct init_names present = init_present_names(c, owner),
                                needed = init_member_names(c, owner);
        const struct init_names wanted =
            c->declared ? init_unite(c, needed, c->declared->names)
                        : init_unite(c, present, needed);
        has_other_names =
            init_unite(c, present, wanted).count > present.count ||
            init_unite(c, wanted, present).count > wanted.count;
        r.common_name = INIT_MEMBER_NAME;
        r.uses |= PKI_FOR_SERVERS;
        r.hosts = wanted.list;
        r.host_count = (uint32_t)wanted.count;
    }
    init_issue_identity(c, &who, r, has_other_names);
}

void init_revoke(const struct init *c, const char *owner)
{
    const struct init_identity who = init_identity_of(c, owner);
    init_revoke_identity(c, &who);
}
