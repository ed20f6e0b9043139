/* The address that a member advertises to its peers if no setting names one. */
#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/address.h"
#include "base/log.h"
#include "base/mem.h"
#include "internal.h"
#include "net/net.h"

/* The kernel lists the routes to one destination in the order of their metrics.
 */
static bool default_host_find_interface(char ret_name[IF_NAMESIZE])
{
    char line[256];
    unsigned destination, mask;
    bool is_found = false;
    FILE *routes = fopen("/proc/net/route", "re");
    while (routes && !is_found && fgets(line, sizeof line, routes)) {
        is_found = sscanf(line, "%15s %x %*x %*x %*d %*d %*d %x", ret_name,
                          &destination, &mask) == 3 &&
                   destination == 0 && mask == 0;
    }
    if (routes) {
        fclose(routes);
    }
    return is_found;
}

static bool default_host_find(char ret_host[INET_ADDRSTRLEN])
{
    char name[IF_NAMESIZE];
    struct ifaddrs *all;
    bool is_found = false;
    if (!default_host_find_interface(name) || getifaddrs(&all) != 0) {
        return false;
    }
    for (const struct ifaddrs *it = all; it && !is_found; it = it->ifa_next) {
        const struct sockaddr_in *in = (const void *)it->ifa_addr;
        is_found =
            in && in->sin_family == AF_INET &&
            strcmp(it->ifa_name, name) == 0 &&
            inet_ntop(AF_INET, &in->sin_addr, ret_host, INET_ADDRSTRLEN) &&
            !address_host_is_loopback(ret_host);
    }
    freeifaddrs(all);
    return is_found;
}

/* Such a cluster runs on this host alone. */
static bool default_host_is_cluster_local(const char *initial_cluster)
{
    char *copy = mem_strdup(initial_cluster), *rest = copy;
    bool is_local = false;
    for (char *item; !is_local && (item = strsep(&rest, ",")) != NULL;) {
        const char *equals = strchr(item, '=');
        struct url u;
        is_local = equals && url_parse(equals + 1, &u) == 0 &&
                   address_host_is_loopback(u.address.host);
    }
    free(copy);
    return is_local;
}

/* As in etcd, the default value counts as unset even if a setting names it. */
void config_default_host(struct config *c)
{
    struct url_list *own = &c->initial_advertise_peer_urls, found;
    char host[INET_ADDRSTRLEN];
    struct url listen;
    if ((!own->is_default && strcmp(own->text, CONFIG_PEER_URL) != 0) ||
        default_host_is_cluster_local(c->initial_cluster) ||
        url_parse(c->listen_peer_urls.urls[0], &listen) != 0 ||
        !address_host_equal(listen.address.host, "0.0.0.0") ||
        !default_host_find(host)) {
        return;
    }
    struct buf why = BUF_INIT(CONFIG_WHY_MAX);
    char *url = mem_printf("%s://%s:%u", listen.tls ? "https" : "http", host,
                           listen.address.port);
    if (config_parse_urls(url, &found, &why) == 0) {
        url_list_release(own);
        *own = found;
        log_info("detected default host for advertise", LOG_STR("host", host));
    }
    free(url);
    buf_release(&why);
}
