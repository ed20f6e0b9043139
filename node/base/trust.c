#include "trust.h"

#include <dirent.h>
#include <openssl/err.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mem.h"

/* Indexes of OpenSSL's extra data: the number of signatures checked in a
 * verification, and whether a store has loaded the public CAs. */
static int counter_index, loaded_index;

static void trust_make_indexes(void)
{
    counter_index = X509_STORE_CTX_get_ex_new_index(0, NULL, NULL, NULL, NULL);
    loaded_index = X509_STORE_get_ex_new_index(0, NULL, NULL, NULL, NULL);
}

static void trust_prepare(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, trust_make_indexes);
}

/* ---- finding the issuer ---- */

/* A client may send many certificates with the same name, and each costs a
 * signature check. */
enum { SIGNATURES_MAX = 100 };

/* Whether `issuer` has signed `cert`. Key identifiers are only hints: a
 * certificate is valid without them, or with those of an older certificate of
 * its CA. */
static int trust_has_signed(X509_STORE_CTX *store, X509 *cert, X509 *issuer)
{
    if (X509_NAME_cmp(X509_get_issuer_name(cert),
                      X509_get_subject_name(issuer)) != 0) {
        return 0;
    }
    uintptr_t count =
        (uintptr_t)X509_STORE_CTX_get_ex_data(store, counter_index);
    if (count == SIGNATURES_MAX) {
        return 0;
    }
    X509_STORE_CTX_set_ex_data(store, counter_index, (void *)(count + 1));
    ERR_set_mark();
    int is_good = X509_verify(cert, X509_get0_pubkey(issuer)) == 1;
    ERR_pop_to_mark();
    return is_good;
}

void trust_like_go(SSL_CTX *ctx)
{
    trust_prepare();
    X509_STORE *store = SSL_CTX_get_cert_store(ctx);
    X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
    X509_STORE_set_check_issued(store, trust_has_signed);
}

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

/* Finds the issuer. Hashed names in directories are searched first: loading all
 * public CAs takes longer than a handshake. */
static int trust_find_issuer(X509 **ret_issuer, X509_STORE_CTX *store,
                             X509 *cert)
{
    X509_STORE *all = X509_STORE_CTX_get0_store(store);
    int found = X509_STORE_CTX_get1_issuer(ret_issuer, store, cert);
    if (found || X509_STORE_get_ex_data(all, loaded_index)) {
        return found;
    }
    const char *file = trust_public_file();
    ERR_set_mark();
    if (file) {
        X509_STORE_load_file(all, file);
    }
    trust_load_directories(all);
    X509_STORE_set_ex_data(all, loaded_index, all);
    ERR_pop_to_mark();
    return X509_STORE_CTX_get1_issuer(ret_issuer, store, cert);
}

void trust_public(SSL_CTX *ctx)
{
    trust_prepare();
    SSL_CTX_set_default_verify_paths(ctx);
    SSL_CTX_load_verify_dir(ctx, "/etc/ssl/certs");
    X509_STORE_set_get_issuer(SSL_CTX_get_cert_store(ctx), trust_find_issuer);
    ERR_clear_error();
}
