#include "net/tls_address.h"

#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "net/lookup.h"

enum {
    /* Concurrent look-ups of names; one more looks up the address. */
    NAME_CHECKS_MAX = 8,
    CONFIRMED_MAX = 64,
    CONFIRMED_MS = 600000,
    DIGEST_SIZE = 32,
    NAMES_SIZE_MAX = 1 << 20,
    ADDRESS_SIZE = INET6_ADDRSTRLEN + IF_NAMESIZE + 1, /* fe80::1%eth0 */
};

struct peer_address {
    struct sockaddr_storage ss;
    char text[ADDRESS_SIZE]; /* without a port */
};

/* ---- results of earlier checks ---- */

/* A member gives up after five seconds and comes again; with a slow name server
 * the response would always be too late for it. */
struct net_confirmed {
    struct {
        uint8_t digest[DIGEST_SIZE];
        char address[ADDRESS_SIZE];
        uint64_t until_ms;
    } list[CONFIRMED_MAX];
    uint32_t next;
};

static bool tls_address_was_confirmed(const struct loop *l,
                                      const uint8_t *digest,
                                      const char *address)
{
    const struct net_confirmed *all = l->confirmed;
    for (int i = 0; all && i < CONFIRMED_MAX; i++) {
        if (all->list[i].until_ms > loop_now_ms(l) &&
            memcmp(all->list[i].digest, digest, DIGEST_SIZE) == 0 &&
            strcmp(all->list[i].address, address) == 0) {
            return true;
        }
    }
    return false;
}

static void net_tls_address_remember(struct loop *l, const uint8_t *digest,
                                     const char *address)
{
    l->confirmed =
        l->confirmed ? l->confirmed : mem_zalloc(sizeof *l->confirmed);
    uint32_t at = l->confirmed->next++ % CONFIRMED_MAX;
    memcpy(l->confirmed->list[at].digest, digest, DIGEST_SIZE);
    snprintf(l->confirmed->list[at].address, ADDRESS_SIZE, "%s", address);
    l->confirmed->list[at].until_ms = loop_now_ms(l) + CONFIRMED_MS;
}

/* ---- look-ups, each on a thread of its own ---- */

struct name_check {
    struct lookup lookup;
    struct address_check *check;
    struct peer_address peer_address;
    /* The certificate's names, each with a terminating zero. */
    struct buf names;
    bool fits;
};

struct address_check {
    struct loop *loop;
    struct name_check *queries[NAME_CHECKS_MAX + 1]; /* NULL: none, or done */
    uint32_t waiting;
    uint8_t digest[DIGEST_SIZE];
    void (*done)(void *ctx, bool fits);
    void *ctx;
};

static const char *tls_address_next_name(const struct name_check *q,
                                         const char *name)
{
    const char *first = (const char *)q->names.data;
    const char *next = name ? name + strlen(name) + 1 : first;
    return next < first + q->names.size ? next : NULL;
}

static bool tls_address_ends_with(const char *text, const char *end)
{
    size_t size = strlen(text), rest = strlen(end);
    return size >= rest && strcasecmp(text + size - rest, end) == 0;
}

/* Compares a name that DNS has for the address with the certificate's names.
 * Only here wildcards count, because they cannot be resolved. */
static bool tls_address_matches_name(void *ctx, const char *called)
{
    const char *name = NULL;
    while ((name = tls_address_next_name(ctx, name)) != NULL) {
        if (name[0] == '*' && name[1] == '.'
                ? tls_address_ends_with(called, name + 1)
                : strcasecmp(called, name) == 0) {
            return true;
        }
    }
    return false;
}

static void tls_address_resolve_address(struct lookup *lookup)
{
    struct name_check *q = container_of(lookup, struct name_check, lookup);
    q->fits = net_names_of(&q->peer_address.ss, tls_address_matches_name, q);
}

static bool tls_address_resolves_to(const char *name, const char *address)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *list = NULL;
    bool found = false;
    if (name[0] == '*' || getaddrinfo(name, NULL, &hints, &list) != 0) {
        return false;
    }
    for (struct addrinfo *it = list; it && !found; it = it->ai_next) {
        char text[ADDRESS_SIZE] = "";
        getnameinfo(it->ai_addr, it->ai_addrlen, text, sizeof text, NULL, 0,
                    NI_NUMERICHOST);
        found = strcmp(text, address) == 0;
    }
    freeaddrinfo(list);
    return found;
}

static void tls_address_resolve_names(struct lookup *lookup)
{
    struct name_check *q = container_of(lookup, struct name_check, lookup);
    const char *name = NULL;
    while (!q->fits && (name = tls_address_next_name(q, name)) != NULL) {
        q->fits = tls_address_resolves_to(name, q->peer_address.text);
    }
}

static void net_tls_address_discard(struct lookup *lookup)
{
    struct name_check *q = container_of(lookup, struct name_check, lookup);
    buf_release(&q->names);
    free(q);
}

static void net_tls_address_on_checked(struct lookup *lookup)
{
    struct name_check *q = container_of(lookup, struct name_check, lookup);
    struct address_check *c = q->check;
    bool fits = q->fits;
    for (int i = 0; i <= NAME_CHECKS_MAX; i++) {
        c->queries[i] = c->queries[i] == q ? NULL : c->queries[i];
    }
    c->waiting--;
    if (fits) {
        net_tls_address_remember(c->loop, c->digest, q->peer_address.text);
    }
    net_tls_address_discard(lookup);
    if (fits || c->waiting == 0) {
        void (*done)(void *, bool) = c->done;
        void *ctx = c->ctx;
        address_check_cancel(c);
        done(ctx, fits);
    }
}

/* ---- the certificate ---- */

/* Converts an IPv4-mapped IPv6 address to IPv4, as it stands in
 * certificates. */
static void tls_address_unmap_ipv4(struct sockaddr_storage *ss, socklen_t *size)
{
    struct sockaddr_in6 *in6 = (struct sockaddr_in6 *)ss;
    if (ss->ss_family != AF_INET6 || !IN6_IS_ADDR_V4MAPPED(&in6->sin6_addr)) {
        return;
    }
    struct sockaddr_in in = {.sin_family = AF_INET, .sin_port = in6->sin6_port};
    memcpy(&in.sin_addr, &in6->sin6_addr.s6_addr[12], sizeof in.sin_addr);
    memset(ss, 0, sizeof *ss);
    memcpy(ss, &in, sizeof in);
    *size = sizeof in;
}

/* False: the peer has no IP address. */
static bool tls_address_of_peer(int fd, struct peer_address *ret)
{
    socklen_t size = sizeof ret->ss;
    *ret = (struct peer_address){.text = ""};
    if (getpeername(fd, (struct sockaddr *)&ret->ss, &size) != 0 ||
        ret->ss.ss_family == AF_UNIX) {
        return false;
    }
    tls_address_unmap_ipv4(&ret->ss, &size);
    getnameinfo((struct sockaddr *)&ret->ss, size, ret->text, sizeof ret->text,
                NULL, 0, NI_NUMERICHOST);
    return true;
}

static struct name_check *
net_tls_address_get_check(struct address_check *c, uint32_t at,
                          void (*how)(struct lookup *q),
                          const struct peer_address *from)
{
    if (c->queries[at] == NULL) {
        struct name_check *q = mem_zalloc(sizeof *q);
        q->lookup = (struct lookup){.run = how,
                                    .done = net_tls_address_on_checked,
                                    .discard = net_tls_address_discard};
        q->check = c;
        q->peer_address = *from;
        buf_init(&q->names, NAMES_SIZE_MAX);
        c->queries[at] = q;
        c->waiting++;
    }
    return c->queries[at];
}

static void net_tls_address_add_name(struct name_check *q,
                                     const ASN1_STRING *name)
{
    buf_append(&q->names, ASN1_STRING_get0_data(name),
               (size_t)ASN1_STRING_length(name));
    buf_append_byte(&q->names, 0);
}

/* Returns the number of host names in the certificate; *ret_has_address: it
 * also has IP addresses. */
static uint32_t tls_address_add_checks(struct address_check *c,
                                       const GENERAL_NAMES *names,
                                       const struct peer_address *from,
                                       bool *ret_has_address)
{
    uint32_t count = 0;
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *n = sk_GENERAL_NAME_value(names, i);
        *ret_has_address |= n->type == GEN_IPADD;
        if (n->type == GEN_DNS) {
            net_tls_address_add_name(
                net_tls_address_get_check(c, 0, tls_address_resolve_address,
                                          from),
                n->d.dNSName);
            net_tls_address_add_name(
                net_tls_address_get_check(c, 1 + count++ % NAME_CHECKS_MAX,
                                          tls_address_resolve_names, from),
                n->d.dNSName);
        }
    }
    return count;
}

struct address_check *address_check_new(struct loop *l, int fd, X509 *cert,
                                        void (*done)(void *ctx, bool fits),
                                        void *ctx, bool *ret_fits)
{
    struct peer_address from;
    bool has_address = false;
    if (!tls_address_of_peer(fd, &from) ||
        X509_check_ip_asc(cert, from.text, 0) == 1) {
        *ret_fits = true;
        return NULL;
    }
    struct address_check *c = mem_zalloc(sizeof *c);
    *c = (struct address_check){.loop = l, .done = done, .ctx = ctx};
    X509_digest(cert, EVP_sha256(), c->digest, NULL);
    GENERAL_NAMES *names =
        X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    uint32_t count = tls_address_add_checks(c, names, &from, &has_address);
    GENERAL_NAMES_free(names);
    /* A certificate without names is valid for any address. */
    *ret_fits = (count == 0 && !has_address) ||
                (count && tls_address_was_confirmed(l, c->digest, from.text));
    for (int i = 0; i <= NAME_CHECKS_MAX; i++) {
        struct name_check *q = c->queries[i];
        if (q && *ret_fits) {
            net_tls_address_discard(&q->lookup);
        } else if (q) {
            lookup_start(l, &q->lookup);
        }
    }
    if (*ret_fits || count == 0) {
        free(c);
        return NULL;
    }
    return c;
}

void address_check_cancel(struct address_check *c)
{
    for (int i = 0; c && i <= NAME_CHECKS_MAX; i++) {
        if (c->queries[i]) {
            lookup_cancel(c->loop, &c->queries[i]->lookup);
        }
    }
    free(c);
}

void address_check_explain(int fd, X509 *cert, struct buf *why)
{
    struct peer_address from;
    tls_address_of_peer(fd, &from);
    buf_printf(why,
               "the remote certificate was rejected: the connection comes from "
               "%s, but the certificate is for ",
               from.text);
    tls_append_names(cert, why);
}
