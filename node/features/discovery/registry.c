/*
 * The first members of a cluster find each other through the store of another
 * one (--discovery-token, --discovery-endpoints), compatible with etcd. It has
 * these keys under /_etcd/registry/TOKEN:
 *
 *   _config/size    number of members that form the cluster; written by the
 *                   operator in advance
 *   members/ID      NAME=URL,NAME=URL of a member, written by this file. Only
 *                   the first _config/size entries belong to the cluster
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/log.h"
#include "base/text.h"
#include "discovery.h"
#include "proto/proto.h"
#include "proto/rpc.pb-c.h"

enum { PAUSE_MS = 1000, WHY_MAX = 4096 };

struct registry {
    struct node *node;
    struct config *config;
    struct boot_client client;
    char *prefix;
    char *own;    /* this member's entry */
    char *logged; /* the last reason for waiting */
    struct buf why;
};

static ProtobufCMessage *registry_call(struct registry *g, const char *path,
                                       const ProtobufCMessage *request,
                                       const ProtobufCMessageDescriptor *type)
{
    const struct config *c = g->config;
    const char *list = config_text(c, "discovery-endpoints");
    ProtobufCMessage *response = NULL;
    struct slice text;
    while (response == NULL && endpoint_next(&list, &text)) {
        struct endpoint e;
        if (endpoint_parse(text, &e) == 0) {
            bool uses_tls =
                e.has_scheme
                    ? e.kind == ENDPOINT_TLS
                    : config_text(c, "discovery-cacert")[0] ||
                          config_text(c, "discovery-cert")[0] ||
                          !config_is_on(c, "discovery-insecure-transport");
            response = boot_call(g->node, &g->client, &e.address, uses_tls,
                                 path, request, type, &g->why);
        }
    }
    return response;
}

/* The values of a key, or of all keys that begin with it, by creation. NULL:
 * the store does not respond. */
static Pb__RangeResponse *registry_read(struct registry *g, const char *name,
                                        bool is_prefix)
{
    Pb__RangeRequest request = PB__RANGE_REQUEST__INIT;
    char *key = mem_printf("%s%s", g->prefix, name);
    char *end = mem_strdup(key);
    request.key = (ProtobufCBinaryData){strlen(key), (uint8_t *)key};
    if (is_prefix) {
        end[strlen(end) - 1]++;
        request.range_end = (ProtobufCBinaryData){strlen(end), (uint8_t *)end};
        request.sort_target = PB__RANGE_REQUEST__SORT_TARGET__CREATE;
    }
    Pb__RangeResponse *r = (Pb__RangeResponse *)registry_call(
        g, RPC_PATH(KV, Range), &request.base, &pb__range_response__descriptor);
    free(key);
    free(end);
    return r;
}

static void registry_put_own(struct registry *g)
{
    Pb__PutRequest request = PB__PUT_REQUEST__INIT;
    const struct url_list *own = &g->config->initial_advertise_peer_urls;
    char *key = mem_printf("%smembers/%" PRIx64, g->prefix,
                           member_id_of(own->urls, own->count, g->own));
    request.key = (ProtobufCBinaryData){strlen(key), (uint8_t *)key};
    request.value = (ProtobufCBinaryData){strlen(g->own), (uint8_t *)g->own};
    ProtobufCMessage *r = registry_call(g, RPC_PATH(KV, Put), &request.base,
                                        &pb__put_response__descriptor);
    if (r) {
        protobuf_c_message_free_unpacked(r, NULL);
    }
    free(key);
}

static int registry_wait(struct registry *g, char *reason)
{
    if (text_replace(&g->logged, reason)) {
        log_warn(reason,
                 LOG_STR("endpoints",
                         config_text(g->config, "discovery-endpoints")));
    }
    return ERR_AGAIN;
}

static int registry_fail(const struct registry *g, const char *why)
{
    log_error(
        "bootstrap failed", LOG_STR("error", why), LOG_STR("key", g->prefix),
        LOG_STR("endpoints", config_text(g->config, "discovery-endpoints")));
    return ERR_INVALID;
}

static int registry_read_size(struct registry *g, uint64_t *ret_size)
{
    Pb__RangeResponse *r = registry_read(g, "_config/size", false);
    if (r == NULL) {
        return registry_wait(g,
                             mem_printf("waiting for the discovery service: %s",
                                        buf_text(&g->why)));
    }
    char text[24] = "";
    if (r->n_kvs && r->kvs[0]->value.len < sizeof text) {
        memcpy(text, r->kvs[0]->value.data, r->kvs[0]->value.len);
    }
    protobuf_c_message_free_unpacked(&r->base, NULL);
    return text_parse_u64(text, 10, ret_size) == 0 && *ret_size > 0 &&
                   *ret_size <= MEMBERS_MAX
               ? 0
               : registry_fail(g, "discovery: the cluster size in _config/size "
                                  "is missing or invalid");
}

/* Sets the configuration's initial_cluster when all members have registered. */
static int registry_read_members(struct registry *g, uint64_t size)
{
    Pb__RangeResponse *r = registry_read(g, "members/", true);
    struct buf list = BUF_INIT(SIZE_MAX);
    bool has_own = false;
    if (r == NULL) {
        return ERR_AGAIN;
    }
    for (size_t i = 0; i < r->n_kvs && i < size; i++) {
        struct slice value =
            slice_of(r->kvs[i]->value.data, r->kvs[i]->value.len);
        has_own |= slice_eq(value, slice_str(g->own));
        buf_append_str(&list, i ? "," : "");
        buf_append_slice(&list, value);
    }
    size_t count = r->n_kvs;
    int err = 0;
    protobuf_c_message_free_unpacked(&r->base, NULL);
    if (!has_own && count >= size) {
        char *why = mem_printf("discovery: the cluster for this token is full; "
                               "it already has %" PRIu64 " nodes",
                               size);
        err = registry_fail(g, why);
        free(why);
    } else if (!has_own) {
        registry_put_own(g);
        err = ERR_AGAIN;
    } else if (count < size) {
        err = registry_wait(
            g, mem_printf("waiting for %" PRIu64 " of %" PRIu64
                          " nodes to register with this discovery token",
                          size - count, size));
    }
    if (err == 0) {
        free(g->config->initial_cluster);
        g->config->initial_cluster = buf_detach_text(&list);
    }
    buf_release(&list);
    return err;
}

int discovery_register(struct node *n, struct config *c)
{
    struct registry g = {
        .node = n,
        .config = c,
        .client = {.user = config_text(c, "discovery-user"),
                   .password = config_text(c, "discovery-password"),
                   .tls = {.cert_file = config_text(c, "discovery-cert"),
                           .key_file = config_text(c, "discovery-key"),
                           .ca_file = config_text(c, "discovery-cacert"),
                           .skips_verify = config_is_on(
                               c, "discovery-insecure-skip-tls-verify")},
                   .dial_timeout_ms = c->discovery_dial_timeout_ns / 1000000,
                   .call_timeout_ms =
                       c->discovery_request_timeout_ns / 1000000},
        .prefix = mem_printf("/_etcd/registry/%s/",
                             config_text(c, "discovery-token")),
        .own = config_own_entry(c),
        .why = BUF_INIT(WHY_MAX),
    };
    uint64_t size = 0;
    int err;
    for (;;) {
        err = registry_read_size(&g, &size);
        err = err ? err : registry_read_members(&g, size);
        if (err != ERR_AGAIN) {
            break;
        }
        boot_pause(n, PAUSE_MS);
    }
    if (err == 0) {
        /* As in etcd, the token also makes the ids of the cluster. */
        free(c->initial_cluster_token);
        c->initial_cluster_token =
            mem_strdup(config_text(c, "discovery-token"));
    }
    free(g.prefix);
    free(g.own);
    free(g.logged);
    buf_release(&g.why);
    return err;
}
