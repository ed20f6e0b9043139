/*
 * Queries SRV records with the C library's resolver, which implements
 * resolv.conf, random IDs and ports, and TCP for long responses. It queries one
 * name at one server at a time, so that an error can name the server.
 */
#include <arpa/inet.h>
#include <arpa/nameser.h>
#include <errno.h>
#include <resolv.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

#include "base/err.h"
#include "base/mem.h"
#include "srv/internal.h"

enum { ANSWER_SIZE_MAX = 65536, QUERY_SIZE_MAX = 512, HEADER_SIZE = 12 };

union server_address {
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
    sa_family_t family;
};

struct resolution {
    struct __res_state state;
    union server_address servers[MAXNS];
    int server_count;
    uint8_t *packet; /* buffer of ANSWER_SIZE_MAX bytes */
    struct srv_answer answer;
    const char *reason;     /* why the last query failed */
    char failed_server[64]; /* "": none failed; else see `reason` */
};

static int srv_ask_fail(struct resolution *q, int err, const char *reason)
{
    q->reason = reason;
    return err;
}

/* ---- servers ---- */

static int srv_ask_open_resolver(struct resolution *q)
{
    if (res_ninit(&q->state) != 0) {
        return srv_ask_fail(q, ERR_UNAVAILABLE, "no resolver");
    }
    q->packet = mem_alloc(ANSWER_SIZE_MAX);
    q->server_count = q->state.nscount;
    for (int i = 0; i < q->server_count; i++) {
        q->state._u._ext.nssocks[i] = -1;
        if (q->state.nsaddr_list[i].sin_family != 0) {
            q->servers[i].v4 = q->state.nsaddr_list[i];
        } else if (q->state._u._ext.nsaddrs[i]) {
            q->servers[i].v6 = *q->state._u._ext.nsaddrs[i];
        }
    }
    return 0;
}

/* Makes the resolver use only this server. An IPv4 address is stored in
 * nsaddr_list, an IPv6 address in the extension, with an empty family in the
 * list. */
static void srv_ask_choose_server(struct resolution *q, int i)
{
    struct __res_state *s = &q->state;
    char host[INET6_ADDRSTRLEN] = "";
    s->nscount = 1;
    if (q->servers[i].family == AF_INET6) {
        const struct sockaddr_in6 *v6 = &q->servers[i].v6;
        if (s->_u._ext.nsaddrs[0] == NULL) {
            s->_u._ext.nsaddrs[0] = mem_alloc(sizeof *v6);
        }
        *s->_u._ext.nsaddrs[0] = *v6;
        s->_u._ext.nscount = 1;
        s->nsaddr_list[0].sin_family = 0;
        inet_ntop(AF_INET6, &v6->sin6_addr, host, sizeof host);
        snprintf(q->failed_server, sizeof q->failed_server, "[%s]:%u", host,
                 ntohs(v6->sin6_port));
    } else {
        s->nsaddr_list[0] = q->servers[i].v4;
        s->_u._ext.nscount = 0; /* the resolver copies the list again */
        inet_ntop(AF_INET, &q->servers[i].v4.sin_addr, host, sizeof host);
        snprintf(q->failed_server, sizeof q->failed_server, "%s:%u", host,
                 ntohs(q->servers[i].v4.sin_port));
    }
}

/* ---- one query to one server ---- */

static int srv_ask_check_answer(struct resolution *q, int err)
{
    const struct srv_answer *a = &q->answer;
    if (a->rcode == SRV_RCODE_NO_NAME) {
        return srv_ask_fail(q, ERR_NOT_FOUND, "no such host");
    } else if (err == ERR_TOO_LARGE) {
        return srv_ask_fail(q, err, "too many records");
    } else if (err) {
        return srv_ask_fail(q, err, "cannot unmarshal DNS message");
    } else if (a->is_lame) {
        return srv_ask_fail(q, ERR_UNAVAILABLE, "lame referral");
    } else if (a->rcode != SRV_RCODE_OK) {
        return srv_ask_fail(q, ERR_UNAVAILABLE, "server misbehaving");
    } else if (a->has_bad_name) {
        return srv_ask_fail(
            q, ERR_INVALID,
            "DNS response contained records which contain invalid "
            "names");
    } else if (a->found.count == 0) {
        return srv_ask_fail(q, ERR_NOT_FOUND, "no such host");
    }
    return 0;
}

/* The resolver reports a refusal as a timeout, but leaves the refusal in the
 * receive buffer. */
static int srv_ask_check_failure(struct resolution *q, const uint8_t *query,
                                 int number)
{
    bool is_response = memcmp(q->packet, query, 2) == 0 && q->packet[2] & 0x80;
    if (is_response) {
        srv_answer_parse(slice_of(q->packet, HEADER_SIZE), &q->answer);
        if (q->answer.rcode != SRV_RCODE_OK) {
            return srv_ask_fail(q, ERR_UNAVAILABLE, "server misbehaving");
        } else if (q->answer.is_lame) {
            return srv_ask_fail(q, ERR_UNAVAILABLE, "lame referral");
        }
    }
    return number == ETIMEDOUT
               ? srv_ask_fail(q, ERR_TIMEOUT, "i/o timeout")
               : srv_ask_fail(q, ERR_REFUSED, "the server cannot be reached");
}

static int srv_ask_exchange(struct resolution *q, const char *name)
{
    uint8_t query[QUERY_SIZE_MAX];
    int size = res_nmkquery(&q->state, ns_o_query, name, ns_c_in, ns_t_srv,
                            NULL, 0, NULL, query, sizeof query);
    if (size < HEADER_SIZE) {
        return srv_ask_fail(q, ERR_NOT_FOUND, "no such host");
    }
    memset(q->packet, 0, HEADER_SIZE);
    errno = 0;
    int got = res_nsend(&q->state, query, size, q->packet, ANSWER_SIZE_MAX);
    if (got <= 0) {
        return srv_ask_check_failure(q, query, errno);
    }
    size_t whole = got < ANSWER_SIZE_MAX ? (size_t)got : ANSWER_SIZE_MAX;
    return srv_ask_check_answer(
        q, srv_answer_parse(slice_of(q->packet, whole), &q->answer));
}

/* ---- servers in turn, then names in turn ---- */

/* Whether a result is final, so that no other server or name is tried. */
static bool srv_ask_is_final(int err)
{
    return err == 0 || err == ERR_INVALID || err == ERR_TOO_LARGE;
}

static int srv_ask_servers(struct resolution *q, const char *name)
{
    int attempts = q->state.retry > 0 ? q->state.retry : 1;
    int err = srv_ask_fail(q, ERR_UNAVAILABLE, "no DNS server is configured");
    q->state.retry = 1;
    for (int n = 0; n < attempts * q->server_count; n++) {
        srv_ask_choose_server(q, n % q->server_count);
        err = srv_ask_exchange(q, name);
        if (srv_ask_is_final(err) || err == ERR_NOT_FOUND) {
            break;
        }
    }
    q->state.retry = attempts;
    return err;
}

/* Queries a name with a suffix of the search list. A name that is too long is
 * skipped; then the previous error remains. */
static int srv_ask_with_suffix(struct resolution *q, const char *name,
                               const char *suffix, int err)
{
    char full[256];
    bool is_rooted = suffix[0] && suffix[strlen(suffix) - 1] == '.';
    int size = snprintf(full, sizeof full, "%s%s%s%s", name,
                        suffix[0] ? "." : "", suffix, is_rooted ? "" : ".");
    return size > 254 ? err : srv_ask_servers(q, full);
}

static unsigned srv_ask_dots_in(const char *name)
{
    unsigned count = 0;
    for (; *name; name++) {
        count += *name == '.';
    }
    return count;
}

/* Applies "search" and "ndots" of resolv.conf(5). */
static int srv_ask_search(struct resolution *q, const char *name)
{
    int err = srv_ask_fail(q, ERR_NOT_FOUND, "no such host");
    if (name[strlen(name) - 1] == '.') {
        return srv_ask_servers(q, name);
    }
    bool is_long = srv_ask_dots_in(name) >= q->state.ndots;
    if (is_long) {
        err = srv_ask_with_suffix(q, name, "", err);
    }
    for (int i = 0; !srv_ask_is_final(err) && q->state.dnsrch[i]; i++) {
        const char *suffix = q->state.dnsrch[i];
        if (suffix[0] && strcmp(suffix, ".") != 0) {
            err = srv_ask_with_suffix(q, name, suffix, err);
        }
    }
    if (!is_long && !srv_ask_is_final(err)) {
        err = srv_ask_with_suffix(q, name, "", err);
    }
    return err;
}

/* The name may be any text, so it is cut to the length of a name. */
static void srv_ask_explain(const struct resolution *q, int err,
                            const char *name, const char *domain,
                            struct buf *why)
{
    if (err == ERR_INVALID) {
        buf_printf(why, "lookup %.255s: %s", domain, q->reason);
    } else {
        buf_printf(why, "lookup %.255s%s%s: %s", name,
                   q->failed_server[0] ? " on " : "", q->failed_server,
                   q->reason);
    }
}

/* `domain`: how an error refers to an invalid name. */
static int srv_ask_query(const char *name, const char *domain,
                         struct srv_list *ret_list, struct buf *why)
{
    struct resolution *q = mem_zalloc(sizeof *q);
    struct rng rng;
    int err = srv_ask_fail(q, ERR_NOT_FOUND, "no such host");
    if (srv_name_is_valid(name)) {
        err = srv_ask_open_resolver(q);
    }
    if (err == 0) {
        err = srv_ask_search(q, name);
        /* The resolver frees the servers' addresses by their number. */
        q->state.nscount = q->server_count;
        q->state._u._ext.nscount = (uint16_t)q->server_count;
        res_nclose(&q->state);
    }
    if (err == 0) {
        if (getrandom(&rng.state, sizeof rng.state, 0) < 0) {
            /* Good enough for a choice among equal records. */
            rng.state = (uintptr_t)&rng;
        }
        srv_order(q->answer.found.list, q->answer.found.count, &rng);
        *ret_list = q->answer.found;
    } else {
        srv_ask_explain(q, err, name, domain, why);
    }
    free(q->packet);
    free(q);
    return err;
}

int srv_query(const char *service, const char *domain,
              struct srv_list *ret_list, struct buf *why)
{
    char *name = mem_printf("_%s._tcp.%s", service, domain);
    int err = srv_ask_query(name, domain, ret_list, why);
    free(name);
    return err;
}

int srv_lookup(const char *name, struct srv_list *ret_list, struct buf *why)
{
    return srv_ask_query(name, name, ret_list, why);
}
