/*
 * The TLS configuration of a server or a client. The certificate files are
 * checked before each handshake, and periodically if there is a revocation
 * list. They are read again when they have changed; if the new ones are
 * invalid, the old ones stay in force.
 */
#include <pthread.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/err.h"
#include "base/log.h"
#include "base/pem.h"
#include "net/tls.h"

enum { WHY_MAX = 1024 };

/* The strings of a configuration, which a struct tls copies; files first. */
static const size_t texts[] = {
    offsetof(struct tls_config, cert_file),
    offsetof(struct tls_config, key_file),
    offsetof(struct tls_config, ca_file),
    offsetof(struct tls_config, revoked_file),
    offsetof(struct tls_config, ciphers),
    offsetof(struct tls_config, min_version),
    offsetof(struct tls_config, max_version),
    offsetof(struct tls_config, allowed_names),
    offsetof(struct tls_config, allowed_common_names),
    offsetof(struct tls_config, exempt_common_names),
    offsetof(struct tls_config, domain),
    offsetof(struct tls_config, member_names),
    offsetof(struct tls_config, member_common_names),
};
enum { FILE_COUNT = 4, TEXT_COUNT = sizeof texts / sizeof *texts };

/* Identifies a version of a file. */
struct stamp {
    ino_t inode;
    struct timespec changed;
    off_t size;
};

struct tls {
    struct tls_config config;
    atomic_uint_least32_t refs;
    pthread_mutex_t mutex; /* protects the fields below */
    SSL_CTX *ctx;
    struct stamp stamps[FILE_COUNT];
    uint64_t version;   /* of `ctx`, from 1 */
    uint64_t polled_ms; /* see tls_session_is_revoked() */
};

static const char **tls_config_text(struct tls_config *c, int i)
{
    return (const char **)((char *)c + texts[i]);
}

/* ---- changed files ---- */

static void stamp(struct tls *t, struct stamp to[FILE_COUNT])
{
    for (int i = 0; i < FILE_COUNT; i++) {
        struct stat st = {0};
        const char *file = *tls_config_text(&t->config, i);
        if (file[0] && stat(file, &st) != 0) {
            memset(&st, 0, sizeof st);
        }
        to[i] = (struct stamp){st.st_ino, st.st_ctim, st.st_size};
    }
}

static bool net_tls_is_same(const struct stamp *a, const struct stamp *b)
{
    for (int i = 0; i < FILE_COUNT; i++) {
        if (a[i].inode != b[i].inode || a[i].size != b[i].size ||
            a[i].changed.tv_sec != b[i].changed.tv_sec ||
            a[i].changed.tv_nsec != b[i].changed.tv_nsec) {
            return false;
        }
    }
    return true;
}

/* Reads changed files again, once for each version. The version includes the
 * time of the inode's last change, so new permissions count as a change,
 * too. */
static void tls_reload_changed(struct tls *t)
{
    struct stamp now[FILE_COUNT];
    stamp(t, now);
    if (net_tls_is_same(now, t->stamps)) {
        return;
    }
    struct buf why = BUF_INIT(WHY_MAX);
    SSL_CTX *ctx = tls_context(&t->config, &why);
    memcpy(t->stamps, now, sizeof now);
    if (ctx) {
        SSL_CTX_free(t->ctx);
        t->ctx = ctx;
        t->version++;
        log_info("reloaded changed certificate files",
                 LOG_STR("cert-file", t->config.cert_file));
    } else {
        log_warn("cannot use the changed certificate files; continuing with "
                 "the previous ones",
                 LOG_SLICE("error", buf_slice(&why)));
    }
    buf_release(&why);
}

/* ---- sessions ---- */

/* A session with a revocation list has a reference to its struct tls here. */
static int owner_index;

static void tls_free_owner(void *parent, void *t, CRYPTO_EX_DATA *data,
                           int index, long argl, void *argp)
{
    tls_unref(t);
}

static void tls_make_index(void)
{
    owner_index = SSL_get_ex_new_index(0, NULL, NULL, NULL, tls_free_owner);
}

bool tls_session_is_revocable(const SSL *ssl)
{
    return SSL_get_ex_data(ssl, owner_index) != NULL;
}

bool tls_session_is_revoked(const SSL *ssl, uint64_t now_ms, uint64_t *version)
{
    struct tls *t = SSL_get_ex_data(ssl, owner_index);
    pthread_mutex_lock(&t->mutex);
    if (now_ms >= t->polled_ms + TLS_POLL_MS / 2) {
        t->polled_ms = now_ms;
        tls_reload_changed(t);
    }
    bool is_revoked = *version != t->version && tls_has_revoked(t->ctx, ssl);
    *version = t->version;
    pthread_mutex_unlock(&t->mutex);
    return is_revoked;
}

SSL *tls_session(struct tls *t, struct buf *why)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, tls_make_index);
    pthread_mutex_lock(&t->mutex);
    tls_reload_changed(t);
    SSL *ssl = SSL_new(t->ctx);
    pthread_mutex_unlock(&t->mutex);
    if (ssl == NULL) {
        pem_first_error(why);
    } else if (t->config.revoked_file[0]) {
        SSL_set_ex_data(ssl, owner_index, tls_ref(t));
    }
    return ssl;
}

/* ---- public functions ---- */

bool tls_is_for_members(const struct tls *t)
{
    return t->config.is_http1;
}

const char *tls_server_name(const struct tls *t, const char *host)
{
    return t->config.requires_domain ? t->config.domain : host;
}

int64_t tls_expires_s(struct tls *t)
{
    pthread_mutex_lock(&t->mutex);
    tls_reload_changed(t);
    int64_t end = tls_context_expires_s(t->ctx);
    pthread_mutex_unlock(&t->mutex);
    return end;
}

int tls_new(const struct tls_config *config, struct tls **ret_tls,
            struct buf *why)
{
    struct tls *t = mem_zalloc(sizeof *t);
    struct tls_config *c = &t->config;
    *c = *config;
    for (int i = 0; i < TEXT_COUNT; i++) {
        const char **text = tls_config_text(c, i);
        *text = mem_strdup(*text ? *text : "");
    }
    t->refs = 1;
    t->version = 1;
    pthread_mutex_init(&t->mutex, NULL);
    if (!c->cert_file[0] != !c->key_file[0]) {
        buf_printf(why,
                   "KeyFile and CertFile must both be present[key: %s, "
                   "cert: %s]",
                   c->key_file, c->cert_file);
    } else {
        stamp(t, t->stamps);
        t->ctx = tls_context(c, why);
    }
    if (t->ctx == NULL) {
        tls_unref(t);
        return ERR_INVALID;
    }
    *ret_tls = t;
    return 0;
}

struct tls *tls_ref(struct tls *t)
{
    t->refs++;
    return t;
}

void tls_unref(struct tls *t)
{
    if (t == NULL || --t->refs > 0) {
        return;
    }
    for (int i = 0; i < TEXT_COUNT; i++) {
        free((void *)(uintptr_t)*tls_config_text(&t->config, i));
    }
    SSL_CTX_free(t->ctx);
    pthread_mutex_destroy(&t->mutex);
    free(t);
}
