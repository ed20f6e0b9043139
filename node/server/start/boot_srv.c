/*
 * Finds the first members of a cluster in the SRV records of a domain
 * (--discovery-srv). A record has a URL, but no name, and the member list needs
 * names. As in etcd, this member's URL gets its --name, and the others get
 * numbers.
 */
#include <stdlib.h>
#include <string.h>

#include "base/address.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "boot.h"
#include "srv/srv.h"

enum { WHY_MAX = 4096 };

static bool boot_srv_is_own(const struct config *c, const char *url)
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
static bool boot_srv_list_members(const struct config *c,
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
        if (boot_srv_is_own(c, buf_text(&url))) {
            buf_printf(list, "%s%s=%s", i ? "," : "", c->name, buf_text(&url));
            has_self = true;
        } else {
            buf_printf(list, "%s%u=%s", i ? "," : "", i, buf_text(&url));
        }
    }
    buf_release(&url);
    return has_self;
}

int boot_discover(struct node *n)
{
    struct config *c = n->config;
    if (c->discovery_endpoints[0]) {
        return boot_register(n);
    }
    if (c->discovery_v2[0]) {
        log_error(
            "bootstrap failed",
            LOG_STR("error", "--discovery needs the v2 API, which cofre lacks"),
            LOG_STR("what-to-do", "use --initial-cluster, --discovery-srv or "
                                  "--discovery-endpoints instead"));
        return ERR_UNSUPPORTED;
    }
    if (c->discovery_srv[0] == '\0') {
        return 0;
    }
    const struct srv_domain d = {.service = "etcd-server",
                                 .domain = c->discovery_srv,
                                 .name = c->discovery_srv_name};
    struct srv_list found;
    struct buf why = BUF_INIT(WHY_MAX), list = BUF_INIT(SIZE_MAX);
    int err = srv_find(&d, &found, &why);
    if (err) {
        log_error("discovery failed", LOG_STR("error", buf_text(&why)),
                  LOG_STR("what-to-do", "give the domain SRV records for the "
                                        "service etcd-server, or set "
                                        "--initial-cluster"));
    } else if (!boot_srv_list_members(c, &found, &list)) {
        log_error("discovery failed",
                  LOG_STR("error", "this member is not among the SRV records"),
                  LOG_STR("name", c->name), LOG_STR("found", buf_text(&list)),
                  LOG_STR("what-to-do",
                          "make --initial-advertise-peer-urls one "
                          "of the URLs that were found"));
        err = ERR_NOT_FOUND;
    } else {
        free(c->initial_cluster);
        c->initial_cluster = buf_detach_text(&list);
        node_tls_for_discovered(n);
        log_info("got bootstrap from DNS for etcd-server",
                 LOG_STR("initial-cluster", c->initial_cluster));
    }
    buf_release(&why);
    buf_release(&list);
    return err;
}
