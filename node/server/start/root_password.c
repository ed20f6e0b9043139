#include "root_password.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/err.h"
#include "base/file.h"
#include "base/log.h"
#include "base/text.h"
#include "proto/internal.pb-c.h"
#include "server/member/node.h"

enum { FILE_BYTES_MAX = 4096 };

struct node_root_password {
    struct replica_proposal proposal;
    struct node *node;
    char *path;
    char hash[AUTH_HASH_SIZE];
    enum { RESET_DUE, RESET_PROPOSED, RESET_OVER } phase;
};

/* Returns why the text is no password, or NULL. */
static const char *root_password_hash(struct buf *text, uint32_t cost,
                                      char ret_hash[AUTH_HASH_SIZE])
{
    const char *why = auth_trim_password(text);
    return why || auth_hash_password(buf_text(text), cost, ret_hash) == 0
               ? why
               : "cannot hash the password";
}

void node_root_password_start(struct node *n)
{
    struct node_root_password r = {
        .node = n,
        .path = mem_printf("%s/reset-root-password", n->paths.member)};
    if (access(r.path, F_OK) != 0) {
        free(r.path);
        return;
    }
    struct buf text = BUF_INIT(FILE_BYTES_MAX);
    int number = file_read(r.path, &text);
    const char *why =
        number ? strerror(number)
               : root_password_hash(&text, (uint32_t)n->config->bcrypt_cost,
                                    r.hash);
    if (why) {
        log_error("the root password was not reset", LOG_STR("path", r.path),
                  LOG_STR("error", why));
        r.phase = RESET_OVER;
    }
    OPENSSL_cleanse(text.data, text.size);
    buf_release(&text);
    n->root_password = mem_dup(&r, sizeof r);
}

static void root_password_report(const struct node_root_password *r)
{
    static const char method[] = "Auth/UserChangePassword";
    struct node *n = r->node;
    struct slice hash;
    int err =
        auth_get_hash(apply_auth(n->store.apply), slice_str(AUTH_ROOT), &hash);
    if (err == ERR_AUTH_OFF) {
        log_warn("authentication is disabled; if root has a password, it has "
                 "been reset",
                 LOG_STR("path", r->path));
        return;
    }
    if (err || !slice_eq_str(hash, r->hash)) {
        log_error(
            "the root password was not reset", LOG_STR("path", r->path),
            LOG_STR(
                "error",
                err ? "root can authenticate only with a certificate"
                    : "the password has been changed again in the meantime"));
        return;
    }
    log_warn("the root password has been reset", LOG_STR("path", r->path));
    const struct api_change change = {
        .name = method,
        .who = {.user = slice_str(AUTH_ROOT), .address = slice_str(r->path)},
        .out = &(struct apply_out){0},
        .is_own = true,
        .is_detached = true,
        .is_kept = true,
    };
    api_report_change(n->api, &change);
}

static void root_password_on_applied(struct replica_proposal *p, int err)
{
    struct node_root_password *r =
        container_of(p, struct node_root_password, proposal);
    r->phase = err ? RESET_DUE : RESET_OVER;
    if (err) {
        return;
    }
    if (unlink(r->path) != 0 || file_sync_name(r->path) != 0) {
        log_error(
            "cannot delete the file; the password will be reset on every start",
            LOG_STR("path", r->path), LOG_STR("error", strerror(errno)));
    }
    root_password_report(r);
}

static struct bytes *root_password_encode(const struct node_root_password *r,
                                          uint64_t id)
{
    char root[] = AUTH_ROOT;
    struct buf hash = BUF_INIT(2 * AUTH_HASH_SIZE);
    text_base64(&hash, slice_str(r->hash));
    Pb__RequestHeader header = PB__REQUEST_HEADER__INIT;
    header.id = id;
    header.username = root;
    header.auth_revision = auth_revision(apply_auth(r->node->store.apply));
    Pb__AuthUserChangePasswordRequest change =
        PB__AUTH_USER_CHANGE_PASSWORD_REQUEST__INIT;
    change.name = root;
    change.hashedpassword = buf_detach_text(&hash);
    Pb__InternalRaftRequest rq = PB__INTERNAL_RAFT_REQUEST__INIT;
    rq.header = &header;
    rq.auth_user_change_password = &change;
    struct bytes *data =
        bytes_new(pb__internal_raft_request__get_packed_size(&rq));
    pb__internal_raft_request__pack(&rq, data->data);
    free(change.hashedpassword);
    return data;
}

void node_root_password_tick(struct node *n)
{
    struct node_root_password *r = n->root_password;
    if (r == NULL || r->phase != RESET_DUE || n->stopping || !n->has_joined ||
        !replica_has_leader(n->replica)) {
        return;
    }
    uint64_t id = node_next_request_id(n);
    r->phase = RESET_PROPOSED;
    r->proposal = (struct replica_proposal){
        .id = id,
        .data = root_password_encode(r, id),
        .type = RAFT_ENTRY_NORMAL,
        .done = root_password_on_applied,
    };
    replica_propose(n->replica, &r->proposal);
}

void node_root_password_stop(struct node *n)
{
    if (n->root_password) {
        free(n->root_password->path);
        free(n->root_password);
        n->root_password = NULL;
    }
}
