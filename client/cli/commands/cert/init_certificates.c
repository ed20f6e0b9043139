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

enum { RENEW_WITHIN_S = 180 * 24 * 3600 };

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

static void init_make_ca(const struct init *c, uint64_t number)
{
    const struct pki_request r = {
        .common_name = arena_printf(c->arena, "cofre CA %" PRIu64, number),
        .days = CLI_CERT_CA_DAYS,
        .uses = PKI_FOR_SIGNING};
    init_make_pair(r, NULL,
                   init_path(c, INIT_OPERATOR, init_ca_name(c, number, "pem")),
                   init_path(c, INIT_OPERATOR, init_ca_name(c, number, "key")));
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
            cli_exit(CLI_EXIT_BAD_ARGS, "the next step is --rotate-ca %s",
                     step_names[count % STEPS]);
        }
        if (count % STEPS == TRUSTING) {
            init_make_ca(c, count / STEPS + 2);
        }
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
        buf_append_slice(
            &trusted, init_read(c, INIT_OPERATOR, init_ca_name(c, i, "pem")));
    }
    init_write(c, INIT_OPERATOR, "trusted.pem", buf_slice(&trusted));
    buf_release(&trusted);
    if (oldest != newest) {
        printf("The CA is being rotated. Install this step on all hosts before "
               "--rotate-ca %s.\n",
               step_names[(count + 1) % STEPS]);
    }
}

void init_log_trust(const struct init *c)
{
    struct slice cas = init_read(c, INIT_OPERATOR, "trusted.pem"),
                 revoked = init_read(c, INIT_OPERATOR, CLI_CERT_CRL);
    const char *log = init_read_text(c, "trust.log"),
               *line = arena_printf(c->arena, "%s %08" PRIx32 " %08" PRIx32,
                                    init_read_text(c, "ca.state"),
                                    crc32c(0, cas.data, cas.size),
                                    crc32c(0, revoked.data, revoked.size));
    if (!slice_ends(slice_str(log), slice_str(line))) {
        init_printf(c, INIT_OPERATOR, "trust.log", "%s%s%s\n", log,
                    *log ? "\n" : "", line);
    }
}

/* ---- hosts and root ---- */

static const char *init_issued_name(const struct init *c, const char *owner)
{
    return arena_printf(c->arena, "issued/%s", owner);
}

static void init_record_issued(const struct init *c, const char *owner,
                               struct slice cert)
{
    const char *name = init_issued_name(c, owner);
    const char *all = arena_printf(c->arena, "%s\n", init_read_text(c, name));

    if (!memmem(all, strlen(all), cert.data, cert.size)) {
        init_make_directory(init_path(c, INIT_OPERATOR, "issued"));
        init_printf(c, INIT_OPERATOR, name, "%s%.*s", all, (int)cert.size,
                    cert.data);
    }
}

/* A certificate is public, so a leaked key would work again with a renewed one.
 * A revocation and a new CA therefore retire the key. */
static bool init_needs_certificate(const struct init *c, const char *owner,
                                   const char *cert_path, const char *key_path)
{
    struct buf why = BUF_INIT(CLI_CERT_WHY_MAX);
    struct pki_pair *p = NULL;
    bool is_revoked = false,
         is_readable = pki_read_both(cert_path, key_path, &p, &why) == 0;
    if (is_readable && pki_is_revoked(init_path(c, INIT_OPERATOR, CLI_CERT_CRL),
                                      p, &is_revoked, &why) != 0) {
        cli_cert_fail(ERR_INVALID, &why);
    }
    if (is_revoked) {
        init_revoke(c, owner);
    }
    bool keeps_key = is_readable && !is_revoked && pki_is_signed_by(p, c->ca);
    if (!keeps_key) {
        init_retire(c, key_path);
    }
    if (keeps_key) {
        /* The operator may have issued it, and a removal must revoke it too. */
        init_record_issued(c, owner, init_read(c, owner, basename(cert_path)));
    }
    bool is_due = !keeps_key || pki_seconds_left(p) < RENEW_WITHIN_S;
    pki_free(p);
    buf_release(&why);
    return is_due;
}

/* Sets the hosts of `r` to those of the current certificate, to which the
 * operator may have added some, and those that every member needs. Returns
 * whether it lacks one of the latter. */
static bool init_choose_hosts(const struct init *c, const char *owner,
                              const char *cert_path, struct pki_request *r)
{
    const char *const needed[] = {owner, INIT_MEMBER_NAME, "localhost",
                                  "127.0.0.1", "::1"};
    const size_t needed_count = sizeof needed / sizeof *needed;
    struct buf why = BUF_INIT(CLI_CERT_WHY_MAX), list = BUF_INIT(SIZE_MAX);
    struct pki_pair *p = NULL;
    if (pki_read(cert_path, &p, &why) == 0 && pki_has_cert(p)) {
        pki_list_hosts(p, &list);
    }
    const char **hosts =
        arena_alloc(c->arena, (list.size + needed_count) * sizeof *hosts);
    uint32_t count = 0;
    for (char *rest = arena_strdup(c->arena, buf_text(&list)); *rest;) {
        hosts[count++] = strsep(&rest, "\n");
    }
    uint32_t present = count;
    for (size_t i = 0; i < needed_count; i++) {
        bool has = false;
        for (uint32_t k = 0; k < count; k++) {
            has |= address_host_equal(hosts[k], needed[i]);
        }
        if (!has) {
            hosts[count++] = needed[i];
        }
    }
    r->hosts = hosts;
    r->host_count = count;
    pki_free(p);
    buf_release(&list);
    buf_release(&why);
    return count > present;
}

void init_issue(const struct init *c, const char *owner)
{
    bool is_host = strcmp(owner, INIT_OPERATOR) != 0;
    struct pki_request r = {.common_name = is_host ? INIT_MEMBER_NAME : "root",
                            .days = CLI_CERT_DAYS,
                            .uses = PKI_FOR_CLIENTS |
                                    (is_host ? PKI_FOR_SERVERS : 0)};
    const char *cert = init_path(c, owner, is_host ? "node.pem" : "root.pem");
    const char *key = init_path(c, owner, is_host ? "node.key" : "root.key");
    bool lacks_host = is_host && init_choose_hosts(c, owner, cert, &r);
    if (init_needs_certificate(c, owner, cert, key) || lacks_host) {
        init_make_pair(r, c->ca, cert, key);
        printf("Issued a certificate for %s.\n", is_host ? owner : "root");
    }
    init_record_issued(c, owner, init_read(c, owner, basename(cert)));
}

void init_revoke(const struct init *c, const char *owner)
{
    struct buf why = BUF_INIT(CLI_CERT_WHY_MAX);
    int err = pki_revoke(
        init_path(c, INIT_OPERATOR, CLI_CERT_CRL),
        init_path(c, INIT_OPERATOR, init_issued_name(c, owner)), c->ca, &why);
    if (err) {
        cli_cert_fail(err, &why);
    }
    printf("Revoked the certificates of %s.\n", owner);
}
