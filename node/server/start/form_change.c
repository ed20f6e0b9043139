/* Adds and removes members by gRPC calls, for a host without data. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "form.h"
#include "pki/pki.h"
#include "proto/proto.h"
#include "proto/rpc.pb-c.h"
#include "server/member/node.h"

enum { ERROR_BYTES_MAX = 4 << 10 };

/* ---- credentials, as cofrectl reads them ---- */

static const char *form_setting(const char *name)
{
    static const char *const prefixes[] = {"COFRECTL_", "ETCDCTL_"};
    for (int i = 0; i < 2; i++) {
        char variable[64];
        snprintf(variable, sizeof variable, "%s%s", prefixes[i], name);
        const char *value = getenv(variable);
        if (value && value[0]) {
            return value;
        }
    }
    return "";
}

static struct boot_client form_client(const struct node *n)
{
    const struct config_tls *t = &n->config->client_tls,
                            *peer = &n->config->peer_tls;
    const struct pki_client own = pki_member_as_client(&(struct pki_member){
        t->cert_file, t->key_file, t->trusted_ca_file, peer->cert_file,
        peer->key_file, peer->trusted_ca_file, t->auto_tls,
        n->config->member_cert_auth});
    const char *ca_file = form_setting("CACERT");
    bool has_certificate = form_setting("CERT")[0];
    return (struct boot_client){
        .user = form_setting("USER"),
        .password = form_setting("PASSWORD"),
        .tls = {
            .cert_file = has_certificate ? form_setting("CERT") : own.cert_file,
            .key_file = has_certificate ? form_setting("KEY") : own.key_file,
            .ca_file = ca_file[0] ? ca_file : own.ca_file,
            .skips_verify =
                strcmp(form_setting("INSECURE_SKIP_TLS_VERIFY"), "true") == 0 ||
                own.skips_verify,
        }};
}

/* ---- a call to any member ---- */

/* `voter`, `learner`: members that could not be reached; NULL: none. */
static void form_append_remedy(const struct member *voter,
                               const struct member *learner, struct buf *why)
{
    const char *text = buf_text(why);
    const struct member *absent =
        strcmp(text, PROTO_UNHEALTHY_TEXT) == 0           ? voter
        : strcmp(text, PROTO_TOO_MANY_LEARNERS_TEXT) == 0 ? learner
                                                          : NULL;
    if (strcmp(text, PROTO_USER_EMPTY_TEXT) == 0) {
        buf_append_str(
            why, "; authentication is enabled: set ETCDCTL_USER=root:PASSWORD, "
                 "or --member-cert-auth on all members");
    } else if (absent) {
        buf_printf(why,
                   "; the member at %s is not responding: start it; or, if it "
                   "is permanently lost, go to another host and run: cofrectl "
                   "member remove %" PRIx64,
                   absent->peer_urls[0], absent->id);
    }
}

/* NULL: `why` has the rejection of a member, or, if none has responded, the
 * last error of a connection. */
static ProtobufCMessage *form_call_any(struct node *n, const struct members *to,
                                       const char *path,
                                       const ProtobufCMessage *request,
                                       const ProtobufCMessageDescriptor *type,
                                       struct buf *why)
{
    const struct boot_client client = form_client(n);
    const struct member *absent[2] = {NULL, NULL}; /* a voter, a learner */
    ProtobufCMessage *response = NULL;
    struct buf error = BUF_INIT(ERROR_BYTES_MAX);
    buf_append_str(why, "no member has a client URL");
    for (uint32_t i = 0; response == NULL && i < to->count; i++) {
        const struct member *m = &to->list[i];
        struct url url;
        bool has_refused = false;
        if (m->is_standby) {
            continue;
        }
        for (uint32_t k = 0;
             k < m->client_url_count && response == NULL && !has_refused; k++) {
            if (url_parse(m->client_urls[k], &url) != 0) {
                continue;
            }
            response = boot_call(n, &client, &url.address, url.tls, path,
                                 request, type, &error);
            has_refused = proto_is_api_error(buf_text(&error));
            if ((has_refused && !m->is_learner) ||
                !proto_is_api_error(buf_text(why))) {
                why->size = 0;
                buf_append_slice(why, buf_slice(&error));
            }
        }
        if (!has_refused && m->peer_url_count) {
            absent[m->is_learner] = m;
        }
    }
    if (response == NULL) {
        form_append_remedy(absent[0], absent[1], why);
    }
    buf_release(&error);
    return response;
}

static void form_copy_members(const Pb__MemberAddResponse *r,
                              struct members *ret)
{
    *ret = (struct members){.cluster_id = r->header->cluster_id};
    for (size_t i = 0; i < r->n_members; i++) {
        const Pb__Member *m = r->members[i];
        members_put(ret, &(struct member){
                             .id = m->id,
                             .name = m->name,
                             .peer_urls = m->peerurls,
                             .peer_url_count = (uint32_t)m->n_peerurls,
                             .client_urls = m->clienturls,
                             .client_url_count = (uint32_t)m->n_clienturls,
                             .is_learner = m->islearner,
                             .is_standby = m->isstandby,
                         });
    }
}

int form_add_member(struct node *n, const struct members *to, bool is_standby,
                    uint64_t *ret_id, struct members *ret_all, struct buf *why)
{
    const struct url_list *own = &n->config->initial_advertise_peer_urls;
    Pb__MemberAddRequest request = PB__MEMBER_ADD_REQUEST__INIT;
    request.peerurls = request.standbyurls = (char **)(uintptr_t)own->urls;
    *(is_standby ? &request.n_standbyurls : &request.n_peerurls) = own->count;
    request.islearner = true;
    Pb__MemberAddResponse *r = (Pb__MemberAddResponse *)form_call_any(
        n, to, RPC_PATH(Cluster, MemberAdd), &request.base,
        &pb__member_add_response__descriptor, why);
    if (r == NULL) {
        if (is_standby &&
            strcmp(buf_text(why), PROTO_BAD_MEMBER_URLS_TEXT) == 0) {
            why->size = 0;
            buf_append_str(
                why, "its members do not support standbys; upgrade them first");
        }
        return ERR_UNAVAILABLE;
    }
    bool is_whole = r->header && r->member;
    if (is_whole) {
        *ret_id = r->member->id;
        form_copy_members(r, ret_all);
    }
    protobuf_c_message_free_unpacked(&r->base, NULL);
    return is_whole ? 0 : ERR_PROTOCOL;
}

int form_remove_member(struct node *n, const struct members *to, uint64_t id,
                       struct buf *why)
{
    Pb__MemberRemoveRequest request = PB__MEMBER_REMOVE_REQUEST__INIT;
    request.id = id;
    ProtobufCMessage *r =
        form_call_any(n, to, RPC_PATH(Cluster, MemberRemove), &request.base,
                      &pb__member_remove_response__descriptor, why);
    if (r) {
        protobuf_c_message_free_unpacked(r, NULL);
    }
    return r ? 0 : ERR_UNAVAILABLE;
}
