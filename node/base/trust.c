#include "trust.h"

#include <dirent.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mem.h"

/* ---- public CAs ---- */

const char *trust_public_file_below(const char *root)
{
    static const char *const files[] = {
        "/etc/ssl/certs/ca-certificates.crt", /* Debian, Ubuntu, Arch, Alpine */
        "/etc/pki/tls/certs/ca-bundle.crt",   /* Fedora, Red Hat */
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* the same */
        "/etc/ssl/ca-bundle.pem",                            /* openSUSE */
        "/etc/ssl/cert.pem",                                 /* Alpine, BSD */
        "/etc/pki/tls/cacert.pem",                           /* OpenELEC */
    };
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        char *path = mem_printf("%s%s", root, files[i]);
        bool is_there = access(path, R_OK) == 0;
        free(path);
        if (is_there) {
            return files[i];
        }
    }
    return NULL;
}

const char *trust_public_file(void)
{
    const char *given = getenv("SSL_CERT_FILE");
    return given && *given ? given : trust_public_file_below("");
}

/* OpenSSL finds "HASH.NUMBER" by itself. */
static bool trust_is_hashed_name(const char *name)
{
    return strspn(name, "0123456789abcdef") == 8 && name[8] == '.';
}

static void trust_load_directory(X509_STORE *all, const char *directory)
{
    DIR *d = opendir(directory);
    struct dirent *e;
    while (d && (e = readdir(d))) {
        char *path = mem_printf("%s/%s", directory, e->d_name);
        struct stat st;
        if (!trust_is_hashed_name(e->d_name) && stat(path, &st) == 0 &&
            S_ISREG(st.st_mode)) {
            X509_STORE_load_file(all, path); /* other files are allowed */
        }
        free(path);
    }
    if (d) {
        closedir(d);
    }
}

/* Loads the CAs that an administrator has added under any name. */
static void trust_load_directories(X509_STORE *all)
{
    const char *given = getenv("SSL_CERT_DIR");
    char *directories = mem_strdup(
        given && *given ? given : "/etc/ssl/certs:/etc/pki/tls/certs");
    char *rest = NULL;
    for (char *at = strtok_r(directories, ":", &rest); at;
         at = strtok_r(NULL, ":", &rest)) {
        trust_load_directory(all, at);
    }
    free(directories);
}

/* The index of a store's extra data, which is not NULL while the store trusts
 * the public CAs and has not loaded them. Loading takes longer than a
 * handshake, and is unnecessary if a directory has the CA by its hash. */
static int pending_index;

static void trust_make_index(void)
{
    pending_index = X509_STORE_get_ex_new_index(0, NULL, NULL, NULL, NULL);
}

static void trust_prepare(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, trust_make_index);
}

static bool trust_is_pending(X509_STORE *all)
{
    trust_prepare();
    X509_STORE_lock(all);
    bool is_pending = X509_STORE_get_ex_data(all, pending_index) != NULL;
    X509_STORE_unlock(all);
    return is_pending;
}

static void trust_set_pending(X509_STORE *all, bool is_pending)
{
    trust_prepare();
    X509_STORE_lock(all);
    X509_STORE_set_ex_data(all, pending_index, is_pending ? all : NULL);
    X509_STORE_unlock(all);
}

static void trust_load_public(X509_STORE *all)
{
    const char *file = trust_public_file();
    if (file) {
        X509_STORE_load_file(all, file);
    }
    trust_load_directories(all);
    trust_set_pending(all, false);
}

void trust_public(SSL_CTX *ctx)
{
    SSL_CTX_set_default_verify_paths(ctx);
    SSL_CTX_load_verify_dir(ctx, "/etc/ssl/certs");
    trust_set_pending(SSL_CTX_get_cert_store(ctx), true);
    ERR_clear_error();
}

/* ---- validating one chain ---- */

struct trust_search {
    X509_STORE_CTX *store; /* has the input, and receives the result */
    bool is_client;        /* the certificate must be valid for a client */
    bool (*is_revoked)(const void *ctx, X509 *cert);
    const void *ctx;
    STACK_OF(X509) * chain; /* from the peer's certificate upward; borrowed */
    int searches_left, validations_left; /* signature checks */
    int validated_count; /* certificates of `chain` that OpenSSL passed */
    bool has_reason;     /* the error says more than "unknown issuer" */
};

/* OpenSSL has no function that validates a given chain, and its own search
 * stops at any certificate that is named like its issuer. So it gets only the
 * peer's certificate, and when it reports that it has no issuer, this callback
 * supplies the chain. OpenSSL then runs all its checks on that chain. */
static int trust_supply_chain(int is_good, X509_STORE_CTX *one)
{
    struct trust_search *s = X509_STORE_CTX_get_app_data(one);
    int error = X509_STORE_CTX_get_error(one);
    if (is_good) {
        s->validated_count++;
        return 1;
    }
    if (error != X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY &&
        error != X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT) {
        return 0;
    }
    STACK_OF(X509) *chain = X509_chain_up_ref(s->chain);
    if (chain == NULL) {
        return 0;
    }
    X509_STORE_CTX_set0_verified_chain(one, chain);
    X509_STORE_CTX_set_error(one, X509_V_OK);
    return 1;
}

/* Has OpenSSL check the signatures, key sizes, validity periods, constraints
 * and critical extensions. Returns X509_V_OK, or an error with its depth. */
static int trust_run_openssl(struct trust_search *s, int *ret_depth)
{
    X509_STORE_CTX *one = X509_STORE_CTX_new();
    int error = X509_V_ERR_UNSPECIFIED;
    if (one &&
        X509_STORE_CTX_init(one, NULL, sk_X509_value(s->chain, 0), NULL) == 1) {
        X509_VERIFY_PARAM *rules = X509_STORE_CTX_get0_param(one);
        X509_VERIFY_PARAM_set_auth_level(
            rules, X509_VERIFY_PARAM_get_auth_level(
                       X509_STORE_CTX_get0_param(s->store)));
        X509_VERIFY_PARAM_set_flags(rules, X509_V_FLAG_PARTIAL_CHAIN);
        /* The common name is not a host name, so no constraint applies. */
        X509_VERIFY_PARAM_set_hostflags(rules,
                                        X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);
        X509_STORE_CTX_set_app_data(one, s);
        X509_STORE_CTX_set_verify_cb(one, trust_supply_chain);
        s->validated_count = 0;
        bool is_good = X509_verify_cert(one) == 1;
        /* The count proves that this version of OpenSSL used our chain. */
        if (is_good && s->validated_count == sk_X509_num(s->chain)) {
            error = X509_V_OK;
        } else if (X509_STORE_CTX_get_error(one) != X509_V_OK) {
            error = X509_STORE_CTX_get_error(one);
            *ret_depth = X509_STORE_CTX_get_error_depth(one);
        }
    }
    X509_STORE_CTX_free(one);
    return error;
}

/* Whether `name` is a wildcard that matches `host`. */
static bool trust_is_wildcard_for(const ASN1_STRING *name,
                                  const ASN1_STRING *host)
{
    const char *pattern = (const char *)ASN1_STRING_get0_data(name);
    const char *text = (const char *)ASN1_STRING_get0_data(host);
    size_t size = (size_t)ASN1_STRING_length(host);
    const char *dot = size ? memchr(text, '.', size) : NULL;
    size_t rest = dot ? size - (size_t)(dot - text) : 0;
    return dot && (size_t)ASN1_STRING_length(name) == rest + 1 &&
           pattern[0] == '*' && strncasecmp(pattern + 1, dot, rest) == 0;
}

/* OpenSSL compares `*` with a constraint as if it were an ordinary label, so a
 * wildcard could stand for a host that the CA excludes. */
static bool trust_excludes_wildcard(X509 *ca, X509 *leaf)
{
    NAME_CONSTRAINTS *rules =
        X509_get_ext_d2i(ca, NID_name_constraints, NULL, NULL);
    if (rules == NULL) {
        return false;
    }
    GENERAL_NAMES *names =
        X509_get_ext_d2i(leaf, NID_subject_alt_name, NULL, NULL);
    bool found = false;
    for (int i = 0; i < sk_GENERAL_SUBTREE_num(rules->excludedSubtrees); i++) {
        const GENERAL_NAME *host =
            sk_GENERAL_SUBTREE_value(rules->excludedSubtrees, i)->base;
        for (int k = 0; k < sk_GENERAL_NAME_num(names); k++) {
            const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, k);
            found |= host->type == GEN_DNS && name->type == GEN_DNS &&
                     trust_is_wildcard_for(name->d.dNSName, host->d.dNSName);
        }
    }
    GENERAL_NAMES_free(names);
    NAME_CONSTRAINTS_free(rules);
    return found;
}

/* The checks of one certificate that replace or extend OpenSSL's. Unlike its
 * purposes, Go accepts anyExtendedKeyUsage, and ignores the key usage of the
 * peer's own certificate. */
static int trust_check_certificate(const struct trust_search *s, int depth)
{
    X509 *cert = sk_X509_value(s->chain, depth);
    uint32_t usages =
        XKU_ANYEKU | (s->is_client ? XKU_SSL_CLIENT : XKU_SSL_SERVER | XKU_SGC);
    int trust = s->is_client ? X509_TRUST_SSL_CLIENT : X509_TRUST_SSL_SERVER;
    if ((X509_get_extended_key_usage(cert) & usages) == 0) {
        return X509_V_ERR_INVALID_PURPOSE;
    }
    /* A system's file can mark a CA as distrusted. */
    if (X509_check_trust(cert, trust, 0) == X509_TRUST_REJECTED) {
        return X509_V_ERR_CERT_REJECTED;
    }
    if (depth > 0 &&
        trust_excludes_wildcard(cert, sk_X509_value(s->chain, 0))) {
        return X509_V_ERR_EXCLUDED_VIOLATION;
    }
    if (s->is_revoked && s->is_revoked(s->ctx, cert) &&
        trust_is_revocable(cert, depth)) {
        return X509_V_ERR_CERT_REVOKED;
    }
    return X509_V_OK;
}

static bool trust_set_result(struct trust_search *s, int error, int depth)
{
    STACK_OF(X509) *chain = X509_chain_up_ref(s->chain);
    if (chain == NULL) {
        X509_STORE_CTX_set_error(s->store, X509_V_ERR_OUT_OF_MEM);
        return false;
    }
    X509_STORE_CTX_set0_verified_chain(s->store, chain);
    X509_STORE_CTX_set_current_cert(s->store, sk_X509_value(chain, depth));
    X509_STORE_CTX_set_error_depth(s->store, depth);
    X509_STORE_CTX_set_error(s->store, error);
    return error == X509_V_OK;
}

/* Validates the chain, which ends with a trusted certificate. */
static bool trust_validate(struct trust_search *s)
{
    int count = sk_X509_num(s->chain), error = X509_V_OK, depth = 0;
    /* This also parses the extensions, which OpenSSL's search would do. */
    for (int i = 0; i < count && error == X509_V_OK; i++) {
        if (X509_get_extension_flags(sk_X509_value(s->chain, i)) &
            EXFLAG_INVALID) {
            error = X509_V_ERR_INVALID_EXTENSION;
            depth = i;
        }
    }
    if (error == X509_V_OK) {
        s->validations_left -= count - 1;
        error = trust_run_openssl(s, &depth);
    }
    for (int i = 0; i < count && error == X509_V_OK; i++) {
        error = trust_check_certificate(s, i);
        depth = error == X509_V_OK ? 0 : i;
    }
    /* No other chain may lead past a CA that the system distrusts. */
    if (error == X509_V_ERR_CERT_REJECTED || s->validations_left <= 0) {
        s->searches_left = 0;
    }
    s->has_reason = true;
    return trust_set_result(s, error, depth);
}

/* ---- searching for chains ---- */

/* A peer may send many certificates with the same name, and each costs a
 * signature check. The search has Go's limit, which also bounds its recursion.
 * It also ends when the validation of chains has reached this many. */
enum { SIGNATURES_MAX = 100 };

/* Whether the chain already has a CA with this name and key. CAs that have
 * signed each other would otherwise form a loop. */
static bool trust_has_ca(const struct trust_search *s, X509 *ca)
{
    for (int i = 1; i < sk_X509_num(s->chain); i++) {
        X509 *other = sk_X509_value(s->chain, i);
        if (X509_subject_name_cmp(ca, other) == 0 &&
            EVP_PKEY_eq(X509_get0_pubkey(ca), X509_get0_pubkey(other)) == 1) {
            return true;
        }
    }
    return false;
}

/* Appends `ca` to the chain if it has signed the last certificate. Key
 * identifiers are only hints: a certificate is valid without them, or with
 * those of an older certificate of its CA. */
static bool trust_append_issuer(struct trust_search *s, X509 *ca)
{
    X509 *last = sk_X509_value(s->chain, sk_X509_num(s->chain) - 1);
    if (s->searches_left <= 0 || ca == sk_X509_value(s->chain, 0) ||
        X509_NAME_cmp(X509_get_issuer_name(last), X509_get_subject_name(ca))) {
        return false;
    }
    s->searches_left--;
    EVP_PKEY *key = X509_get0_pubkey(ca);
    return key && !trust_has_ca(s, ca) && X509_verify(last, key) == 1 &&
           sk_X509_push(s->chain, ca) > 0;
}

/* Whether the chain's last certificate is worth a search for its issuers. This
 * only saves signature checks for better chains: OpenSSL would reject it. */
static bool trust_may_be_issuer(struct trust_search *s)
{
    int depth = sk_X509_num(s->chain) - 1;
    X509 *ca = sk_X509_value(s->chain, depth);
    int error = X509_check_ca(ca) == 0 ? X509_V_ERR_INVALID_CA
                : X509_cmp_current_time(X509_get0_notAfter(ca)) < 0
                    ? X509_V_ERR_CERT_HAS_EXPIRED
                    : X509_V_OK;
    if (error != X509_V_OK && !s->has_reason) {
        s->has_reason = true;
        trust_set_result(s, error, depth);
    }
    return error == X509_V_OK;
}

/* Tries each issuer of the chain's last certificate: first the trusted ones,
 * and then those that the peer has sent. */
static bool trust_extend(struct trust_search *s)
{
    int depth = sk_X509_num(s->chain) - 1;
    X509 *last = sk_X509_value(s->chain, depth);
    STACK_OF(X509) *sent = X509_STORE_CTX_get0_untrusted(s->store);
    STACK_OF(X509) *trusted =
        X509_STORE_CTX_get1_certs(s->store, X509_get_issuer_name(last));
    if (!s->has_reason) {
        trust_set_result(s,
                         X509_self_signed(last, 0) != 1
                             ? X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY
                         : depth ? X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN
                                 : X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT,
                         depth);
    }
    bool found = false;
    for (int i = 0; i < sk_X509_num(trusted) && !found; i++) {
        if (trust_append_issuer(s, sk_X509_value(trusted, i))) {
            found = trust_validate(s);
            sk_X509_pop(s->chain);
        }
    }
    for (int i = 0; i < sk_X509_num(sent) && !found; i++) {
        if (trust_append_issuer(s, sk_X509_value(sent, i))) {
            found = trust_may_be_issuer(s) && trust_extend(s);
            sk_X509_pop(s->chain);
        }
    }
    sk_X509_pop_free(trusted, X509_free);
    return found;
}

static bool trust_search(struct trust_search *s)
{
    X509 *leaf = X509_STORE_CTX_get0_cert(s->store);
    STACK_OF(X509) *trusted =
        X509_STORE_CTX_get1_certs(s->store, X509_get_subject_name(leaf));
    /* The trusted copy is used, because it may be marked as distrusted. */
    X509 *copy = NULL;
    for (int i = 0; i < sk_X509_num(trusted); i++) {
        X509 *one = sk_X509_value(trusted, i);
        copy = X509_cmp(one, leaf) == 0 ? one : copy;
    }
    s->searches_left = s->validations_left = SIGNATURES_MAX;
    s->chain = sk_X509_new_null();
    bool found = sk_X509_push(s->chain, copy ? copy : leaf) > 0 &&
                 (copy ? trust_validate(s) : trust_extend(s));
    sk_X509_free(s->chain);
    sk_X509_pop_free(trusted, X509_free);
    return found;
}

bool trust_is_revocable(X509 *cert, int depth)
{
    return depth == 0 || X509_self_signed(cert, 1) != 1;
}

bool trust_verify(X509_STORE_CTX *store, bool is_client,
                  bool (*is_revoked)(const void *ctx, X509 *cert),
                  const void *ctx)
{
    struct trust_search s = {.store = store,
                             .is_client = is_client,
                             .is_revoked = is_revoked,
                             .ctx = ctx};
    X509_STORE *all = X509_STORE_CTX_get0_store(store);
    bool is_pending = trust_is_pending(all);
    X509_STORE_CTX_set_error(store, X509_V_ERR_UNSPECIFIED);
    ERR_set_mark();
    bool found = trust_search(&s);
    if (!found && is_pending) {
        trust_load_public(all);
        found = trust_search(&s);
    }
    ERR_pop_to_mark();
    return found;
}

static int trust_verify_server(X509_STORE_CTX *store, void *unused)
{
    return trust_verify(store, false, NULL, NULL);
}

void trust_like_go(SSL_CTX *ctx)
{
    SSL_CTX_set_cert_verify_callback(ctx, trust_verify_server, NULL);
}
