#include "initial_auth.h"

#include <stdlib.h>
#include <unistd.h>

#include "authfile/authfile.h"
#include "base/err.h"
#include "base/file.h"
#include "base/log.h"
#include "proto/proto.h"
#include "server/member/node.h"
#include "server/survey/survey.h"

/* The kit's scripts pass ETCD_ROOT_PASSWORD in this variable, because etcd
 * ignores that one. Empty: authentication must already be enabled. */
#define PASSWORD_VARIABLE "COFRE_ROOT_PASSWORD"

struct node_initial_auth {
    struct node *node;
    struct arena arena;
    const char *setting;  /* for messages */
    const char *marker;   /* NULL: the setting applies at every start */
    struct authfile file; /* no users: not loaded, or there is no password */
    struct replica_read read;
    struct replica_proposal proposal;
    bool is_waiting;       /* for one of those two */
    bool has_caught_up;    /* the first read has completed */
    uint64_t enable_count; /* at that time */
    uint64_t refresh;      /* of the reports; 0: not requested */
    bool is_marked;        /* this member or another has the marker */
    bool is_settled;       /* nothing remains to be proposed */
    bool has_warned;
    struct arena plan;
    const struct authfile_step *step; /* NULL: only AuthEnable remains */
};

/* ---- the settings ---- */

static bool initial_auth_has_marker(const struct node_initial_auth *s)
{
    return s->marker && access(s->marker, F_OK) == 0;
}

static int initial_auth_read_file(struct node_initial_auth *s, struct buf *why)
{
    const struct config *c = s->node->config;
    int err = authfile_load(&s->arena, c->auth_file, &s->file, why);
    if (err) {
        return err;
    }
    const struct authfile_user *root = authfile_find_user(&s->file, AUTH_ROOT);
    if (root == NULL) {
        buf_append_str(why, "the file must declare the user root");
    } else if (root->login == AUTHFILE_NO_PASSWORD &&
               !config_has_certificate_users(c)) {
        buf_printf(why,
                   "line %zu: root has no password, and would be locked out "
                   "without --client-cert-auth",
                   root->name.line);
    }
    return why->size ? ERR_INVALID : 0;
}

static int initial_auth_read_settings(struct node_initial_auth *s,
                                      struct buf *why)
{
    const struct config *c = s->node->config;
    const char *password = getenv(PASSWORD_VARIABLE);
    int err = 0;
    if (c->auth_file[0]) {
        err = initial_auth_read_file(s, why);
    } else if (password && strcspn(password, "\r\n")) {
        err = authfile_parse(&s->arena, slice_str("users: {root: {}}"),
                             &s->file, why);
        s->file.users->name.line = 0;
        s->file.users->login = AUTHFILE_PASSWORD;
        /* Secrets often end with a line break, which Bitnami's image ignores
         * too. */
        s->file.users->secret = arena_printf(
            &s->arena, "%.*s", (int)strcspn(password, "\r\n"), password);
    }
    /* The log must not contain passwords. */
    for (size_t i = 0; err == 0 && i < s->file.user_count; i++) {
        struct authfile_user *u = &s->file.users[i];
        if (u->login == AUTHFILE_PASSWORD) {
            char *hash = arena_alloc(&s->arena, AUTH_HASH_SIZE);
            err = auth_hash_password(u->secret, (uint32_t)c->bcrypt_cost, hash);
            buf_append_str(why,
                           err ? "the password is longer than 72 bytes" : "");
            u->login = AUTHFILE_HASH;
            u->secret = hash;
        }
    }
    return err;
}

static void initial_auth_log_error(const struct node_initial_auth *s,
                                   struct buf *why)
{
    log_error("cannot enable authentication", LOG_STR("setting", s->setting),
              LOG_STR("error", buf_text(why)));
}

int node_initial_auth_load(struct node *n)
{
    const char *path = n->config->auth_file,
               *password = getenv(PASSWORD_VARIABLE);
    if (!path[0] && !password) {
        return 0;
    }
    struct node_initial_auth *s = n->initial_auth = mem_zalloc(sizeof *s);
    struct buf why = BUF_INIT(SIZE_MAX);
    s->node = n;
    arena_init(&s->arena);
    arena_init(&s->plan);
    s->setting = path[0]       ? arena_printf(&s->arena, "--auth-file=%s", path)
                 : password[0] ? "ETCD_ROOT_PASSWORD"
                               : "ALLOW_NONE_AUTHENTICATION=no";
    s->marker = path[0] ? n->paths.auth_marker : NULL;
    /* The variable is read only if it is needed, because older versions of etcd
     * have accepted passwords that are too long to be set again. */
    int err = s->marker == NULL || initial_auth_has_marker(s)
                  ? 0
                  : initial_auth_read_settings(s, &why);
    if (err) {
        initial_auth_log_error(s, &why);
    }
    buf_release(&why);
    return err;
}

/* ---- the entries ---- */

/* An AuthEnable counts even if it was undone before the next tick, but not if
 * it was only replayed: it may be older than the setting. */
static bool initial_auth_has_happened(const struct node_initial_auth *s)
{
    const struct auth *auth = node_auth(s->node);
    return s->has_caught_up &&
           (auth_is_on(auth) || auth_enable_count(auth) > s->enable_count);
}

static void initial_auth_finish(struct node_initial_auth *s)
{
    if (!auth_is_on(node_auth(s->node))) {
        log_warn("an administrator has disabled authentication; to enable it, "
                 "run: cofrectl auth enable",
                 LOG_STR("setting", s->setting));
    } else {
        log_info("authentication is enabled", LOG_STR("setting", s->setting));
    }
    int number = s->marker ? file_mark(s->marker) : 0;
    if (number) {
        log_warn("cannot create the file; the next start will read --auth-file "
                 "again",
                 LOG_STR("path", s->marker),
                 LOG_STR("error", strerror(number)));
    }
    api_require_auth(s->node->api, false);
    node_initial_auth_free(s->node);
}

static void initial_auth_propose(struct node_initial_auth *s);

static void initial_auth_on_applied(struct replica_proposal *p, int err)
{
    struct node_initial_auth *s =
        container_of(p, struct node_initial_auth, proposal);
    s->is_waiting = false;
    if (err == 0 && initial_auth_has_happened(s)) {
        /* By the next tick, an operator may have disabled it again, and a
         * member that has only replayed both entries may have looked for
         * markers. */
        initial_auth_finish(s);
    } else if (err == 0 && s->step) {
        s->step = s->step->next;
        initial_auth_propose(s);
    }
}

static void initial_auth_propose(struct node_initial_auth *s)
{
    struct buf entry = BUF_INIT(SIZE_MAX);
    uint64_t id = node_next_request_id(s->node);
    size_t mark;
    proto_begin(&entry, ENTRY_HEADER, &mark);
    proto_add_u64(&entry, REQUEST_HEADER_ID, id);
    proto_end(&entry, mark);
    if (s->step) {
        const ProtobufCMessage *m = s->step->request;
        uint8_t *packed =
            arena_alloc(&s->plan, protobuf_c_message_get_packed_size(m));
        proto_add_message(&entry, s->step->kind,
                          slice_of(packed, protobuf_c_message_pack(m, packed)));
    } else {
        proto_add_message(&entry, ENTRY_AUTH_ENABLE, slice_str(""));
    }
    s->proposal =
        (struct replica_proposal){.id = id,
                                  .data = bytes_copy(buf_slice(&entry)),
                                  .type = RAFT_ENTRY_NORMAL,
                                  .done = initial_auth_on_applied};
    buf_release(&entry);
    s->is_waiting = true;
    replica_propose(s->node->replica, &s->proposal);
}

/* ERR_AGAIN: the versions of the other members are not known yet. */
static int initial_auth_plan(struct node_initial_auth *s, struct buf *why)
{
    const struct authfile_goal goal = {.file = &s->file, .caller = ""};
    struct authfile_step *first = NULL;
    struct authfile now;
    Pbu__ListResponse list;
    /* A file is still unread if the start has moved the marker aside. */
    int err = s->file.user_count ? 0 : initial_auth_read_settings(s, why);
    if (err == 0 && s->file.user_count == 0) {
        buf_append_str(why, "ETCD_ROOT_PASSWORD is empty; set it, or set "
                            "ALLOW_NONE_AUTHENTICATION=yes");
        return ERR_INVALID;
    }
    arena_reset(&s->plan);
    authfile_list(&s->plan, node_auth(s->node), API_RESERVED_PREFIX, &list);
    err = err ? err : node_survey_check_users(s->node, false, why);
    err = err ? err : authfile_from_list(&s->plan, &list, &now, why);
    err = err ? err : authfile_plan(&s->plan, &now, &goal, &first, why);
    s->step = first;
    return err;
}

static void initial_auth_on_read(struct replica_read *rd, int err)
{
    struct node_initial_auth *s =
        container_of(rd, struct node_initial_auth, read);
    struct buf why = BUF_INIT(SIZE_MAX);
    s->is_waiting = false;
    if (err) {
        return;
    }
    bool is_first = !s->has_caught_up;
    if (is_first) {
        s->has_caught_up = true;
        s->enable_count = auth_enable_count(node_auth(s->node));
    }
    s->is_settled = s->is_marked || initial_auth_has_happened(s);
    if (s->is_settled || is_first) {
        return;
    }
    /* A standby's settings must not lock out the main site's clients. */
    const struct member *self = members_find(&s->node->members, s->node->id);
    if (self && self->is_standby) {
        if (!s->has_warned) {
            log_warn("this standby serves no clients until authentication is "
                     "enabled at the main site",
                     LOG_STR("setting", s->setting));
        }
        s->has_warned = true;
        return;
    }
    err = initial_auth_plan(s, &why);
    if (err == 0) {
        initial_auth_propose(s);
    } else if (err != ERR_AGAIN) {
        initial_auth_log_error(s, &why);
        s->node->exit_status = 1;
        loop_stop(s->node->loop);
    }
    buf_release(&why);
}

/* A member with a new disk has no marker, but the others do. Their reports must
 * follow the first read, to cover each AuthEnable that this member has only
 * replayed. Another read must follow them, because they may refer to one that
 * is not applied here yet. False: they have not arrived. */
static bool initial_auth_find_markers(struct node_initial_auth *s)
{
    s->is_marked = initial_auth_has_marker(s);
    if (s->marker == NULL || s->is_marked || !s->has_caught_up) {
        return true;
    }
    s->refresh = s->refresh ? s->refresh : node_survey_refresh(s->node);
    arena_reset(&s->plan);
    const struct survey_view *v =
        node_survey_view(s->node, s->refresh, &s->plan);
    for (uint32_t i = 0; v && i < v->member_count; i++) {
        const Pbf__Report *r = v->members[i].report;
        s->is_marked |= r && r->has_applied_auth_file;
    }
    return v != NULL;
}

void node_initial_auth_step(struct node *n)
{
    struct node_initial_auth *s = n->initial_auth;
    if (s == NULL) {
        return;
    }
    api_require_auth(n->api, true);
    if (n->repair.lacks_store || s->is_waiting) {
        return;
    }
    if (s->is_settled || initial_auth_has_happened(s)) {
        initial_auth_finish(s);
    } else if (!n->stopping && n->has_joined &&
               replica_has_leader(n->replica) && initial_auth_find_markers(s)) {
        s->is_waiting = true;
        s->read = (struct replica_read){.done = initial_auth_on_read};
        replica_read(n->replica, &s->read);
    }
}

void node_initial_auth_free(struct node *n)
{
    if (n->initial_auth) {
        arena_release(&n->initial_auth->arena);
        arena_release(&n->initial_auth->plan);
        free(n->initial_auth);
        n->initial_auth = NULL;
    }
}
