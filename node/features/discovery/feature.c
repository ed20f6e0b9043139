/*
 * Finds the first members of a cluster in the SRV records of a domain
 * (--discovery-srv), or with registry.c. A record has a URL, but no name, and
 * the member list needs names. As in etcd, this member's URL gets its --name,
 * and the others get numbers.
 */
#include <stdlib.h>
#include <string.h>

#include "base/address.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "discovery.h"
#include "srv/srv.h"

enum { WHY_MAX = 4096 };

static bool discovery_is_own(const struct config *c, const char *url)
{
    const struct url_list *own = &c->initial_advertise_peer_urls;
    for (uint32_t i = 0; i < own->count; i++) {
        if (address_url_resolves_alike(own->urls[i], url)) {
            return true;
        }
    }
    return false;
}

/* Writes the records in the form of --initial-cluster. Returns whether this
 * member is among them. */
static bool discovery_list_members(const struct config *c,
                                   struct srv_list *found, struct buf *list)
{
    bool has_self = false;
    struct buf url = BUF_INIT(SRV_ENDPOINT_SIZE_MAX);
    for (uint32_t i = 0; i < found->count; i++) {
        struct srv_record *r = &found->list[i];
        /* drop the final dot of a DNS name */
        r->target[strlen(r->target) - 1] = '\0';
        url.size = 0;
        srv_endpoint_text(r, &url);
        if (discovery_is_own(c, buf_text(&url))) {
            buf_printf(list, "%s%s=%s", i ? "," : "", c->name, buf_text(&url));
            has_self = true;
        } else {
            buf_printf(list, "%s%u=%s", i ? "," : "", i, buf_text(&url));
        }
    }
    buf_release(&url);
    return has_self;
}

static int discovery_find_members(void *state, struct config *c)
{
    if (config_text(c, "discovery-endpoints")[0]) {
        return discovery_register(*(struct node **)state, c);
    }
    if (config_text(c, "discovery-srv")[0] == '\0') {
        return 0;
    }
    const struct srv_domain d = {.service = "etcd-server",
                                 .domain = config_text(c, "discovery-srv"),
                                 .name = config_text(c, "discovery-srv-name")};
    struct srv_list found;
    struct buf why = BUF_INIT(WHY_MAX), list = BUF_INIT(SIZE_MAX);
    int err = srv_find(&d, &found, &why);
    if (err) {
        log_error("discovery failed", LOG_STR("error", buf_text(&why)),
                  LOG_STR("what-to-do",
                          "add SRV records for the etcd-server service "
                          "to the domain, or set --initial-cluster"));
    } else if (!discovery_list_members(c, &found, &list)) {
        log_error(
            "discovery failed",
            LOG_STR("error", "this member is not listed in the SRV records"),
            LOG_STR("name", c->name), LOG_STR("found", buf_text(&list)),
            LOG_STR("what-to-do", "set --initial-advertise-peer-urls to one of "
                                  "the discovered URLs"));
        err = ERR_NOT_FOUND;
    } else {
        free(c->initial_cluster);
        c->initial_cluster = buf_detach_text(&list);
        log_info("got bootstrap from DNS for etcd-server",
                 LOG_STR("initial-cluster", c->initial_cluster));
    }
    buf_release(&why);
    buf_release(&list);
    return err;
}

static int discovery_configure(struct config *c, struct buf *why)
{
    bool has_endpoints = config_text(c, "discovery-endpoints")[0];
    if ((c->initial_cluster[0] != 0) +
            (config_text(c, "discovery-srv")[0] != 0) + has_endpoints >
        1) {
        buf_append_str(why, "multiple discovery or bootstrap flags are set. "
                            "Choose one of \"initial-cluster\", "
                            "\"discovery-endpoints\" or \"discovery-srv\"");
        return ERR_INVALID;
    }
    if (has_endpoints != (config_text(c, "discovery-token")[0] != 0)) {
        buf_append_str(why, "both --discovery-token and --discovery-endpoints "
                            "must be set");
        return ERR_INVALID;
    }
    c->peer_domain = config_text(c, "discovery-srv")[0]
                         ? config_text(c, "discovery-srv")
                         : NULL;
    c->finds_members = has_endpoints || c->peer_domain;
    c->feature_needs_root |=
        config_text(c, "discovery-cert")[0] ||
        config_text(c, "discovery-cacert")[0] ||
        strstr(config_text(c, "discovery-endpoints"), "unix");
    return 0;
}

const struct feature discovery_feature = {
    .state_bytes = sizeof(struct node *),
    .configure = discovery_configure,
    .find_members = discovery_find_members,
};
