/*
 * --feature-gates=A=true,B=false. Some gates of etcd have no effect, because
 * cofre has no counterpart to what they change.
 */
#include <string.h>

#include "base/address.h"
#include "base/err.h"
#include "base/log.h"
#include "base/text.h"
#include "internal.h"
#include "net/net.h"

enum stage { ALPHA, BETA };
enum use { WORKS, NO_EFFECT };

static const struct {
    const char *name;
    uint32_t bit;
    enum stage stage;
    enum use use;
} gates[] = {
    /* A defragmentation never blocks clients. */
    {"StopGRPCServiceOnDefrag", 1 << 0, ALPHA, NO_EFFECT},
    {"InitialCorruptCheck", GATE_INITIAL_CORRUPT_CHECK, ALPHA, WORKS},
    {"CompactHashCheck", GATE_COMPACT_HASH_CHECK, ALPHA, WORKS},
    {"TxnModeWriteWithSharedBuffer", 1 << 3, BETA, NO_EFFECT},
    {"LeaseCheckpoint", GATE_LEASE_CHECKPOINT, ALPHA, WORKS},
    /* Applied checkpoints are always persistent. */
    {"LeaseCheckpointPersist", GATE_LEASE_CHECKPOINT_PERSIST, ALPHA, WORKS},
    {"SetMemberLocalAddr", GATE_SET_MEMBER_LOCAL_ADDR, ALPHA, WORKS},
    {"FastLeaseKeepAlive", 1 << 7, BETA, NO_EFFECT},
    {"PriorityRequest", 1 << 8, ALPHA, NO_EFFECT},
};
enum { GATE_COUNT = sizeof gates / sizeof *gates };

static uint32_t config_gates_stage_bits(enum stage stage)
{
    uint32_t bits = 0;
    for (size_t i = 0; i < GATE_COUNT; i++) {
        bits |= gates[i].stage == stage ? gates[i].bit : 0;
    }
    return bits;
}

static int config_gates_find(struct slice name, uint32_t *ret_bits,
                             bool *ret_is_stage)
{
    *ret_is_stage = true;
    if (slice_eq_str(name, "AllAlpha")) {
        *ret_bits = config_gates_stage_bits(ALPHA);
        return 0;
    }
    if (slice_eq_str(name, "AllBeta")) {
        *ret_bits = config_gates_stage_bits(BETA);
        return 0;
    }
    *ret_is_stage = false;
    for (size_t i = 0; i < GATE_COUNT; i++) {
        if (slice_eq_str(name, gates[i].name)) {
            *ret_bits = gates[i].bit;
            return 0;
        }
    }
    return ERR_NOT_FOUND;
}

static struct slice config_gates_trim(const char *from, const char *to)
{
    while (from < to && *from == ' ') {
        from++;
    }
    while (from < to && to[-1] == ' ') {
        to--;
    }
    return slice_of(from, (size_t)(to - from));
}

/* Result of parsing the list. AllAlpha and AllBeta apply only to gates that the
 * list does not name. */
struct settings {
    uint32_t named, on;
    uint32_t stage_named, stage_on;
};

static int config_gates_set_one(struct settings *s, const char *from,
                                const char *to, struct buf *why)
{
    const char *eq = memchr(from, '=', (size_t)(to - from));
    struct slice name = config_gates_trim(from, eq ? eq : to);
    struct slice word = eq ? config_gates_trim(eq + 1, to) : slice_of("", 0);
    uint32_t bits;
    bool on, is_stage;
    if (eq == NULL) {
        buf_printf(why, "missing bool value for %.*s", (int)name.size,
                   (const char *)name.data);
        return ERR_INVALID;
    }
    if (text_parse_bool(word, &on)) {
        buf_printf(why,
                   "invalid value of %.*s=%.*s, err: strconv.ParseBool: "
                   "parsing \"%.*s\": invalid syntax",
                   (int)name.size, (const char *)name.data, (int)word.size,
                   (const char *)word.data, (int)word.size,
                   (const char *)word.data);
        return ERR_INVALID;
    }
    if (config_gates_find(name, &bits, &is_stage)) {
        buf_printf(why, "unrecognized feature gate: %.*s", (int)name.size,
                   (const char *)name.data);
        return ERR_INVALID;
    }
    uint32_t *named = is_stage ? &s->stage_named : &s->named;
    uint32_t *set = is_stage ? &s->stage_on : &s->on;
    *named |= bits;
    *set = on ? *set | bits : *set & ~bits;
    return 0;
}

int config_gates_parse(const char *text, uint32_t *ret_gates,
                       uint32_t *ret_named, struct buf *why)
{
    struct settings s = {0};
    while (*text) {
        const char *end = strchrnul(text, ',');
        struct slice word = config_gates_trim(text, end);
        if (word.size) {
            int err = config_gates_set_one(&s, text, end, why);
            if (err) {
                return err;
            }
        }
        text = *end ? end + 1 : end;
    }
    *ret_named = s.named;
    *ret_gates = s.on | (s.stage_on & ~s.named);
    return 0;
}

/* Index in `gates` of the i-th gate that has an effect; GATE_COUNT: none. */
static size_t config_gates_nth(uint32_t i)
{
    size_t at = 0;
    for (; at < GATE_COUNT; at++) {
        if (gates[at].use == WORKS && i-- == 0) {
            break;
        }
    }
    return at;
}

bool config_gate_at(uint32_t i, const char **ret_name, const char **ret_stage)
{
    size_t at = config_gates_nth(i);
    if (at == GATE_COUNT) {
        return false;
    }
    *ret_name = gates[at].name;
    *ret_stage = gates[at].stage == ALPHA ? "ALPHA" : "BETA";
    return true;
}

bool config_gate_is_on(uint32_t on, uint32_t i)
{
    return on & gates[config_gates_nth(i)].bit;
}

void config_gates_text(uint32_t on, struct buf *out)
{
    const char *last = "";
    for (size_t left = GATE_COUNT; left; left--) {
        const char *next = NULL; /* the next name in alphabetical order */
        for (size_t i = 0; i < GATE_COUNT; i++) {
            if ((on & gates[i].bit) && strcmp(gates[i].name, last) > 0 &&
                (next == NULL || strcmp(gates[i].name, next) < 0)) {
                next = gates[i].name;
            }
        }
        if (next == NULL) {
            return;
        }
        buf_printf(out, "%s%s=true", *last ? "," : "", next);
        last = next;
    }
}

struct net_address config_peer_source(const struct config *c)
{
    const struct url_list *own = &c->initial_advertise_peer_urls;
    if (!(c->gates & GATE_SET_MEMBER_LOCAL_ADDR)) {
        return (struct net_address){0};
    }
    for (uint32_t i = 0; i < own->count; i++) {
        struct url url;
        struct sockaddr_in6 ip;
        const char *host = url.address.host;
        if (url_parse(own->urls[i], &url) == 0 &&
            (uv_inet_pton(AF_INET, host, &ip) == 0 ||
             uv_ip6_addr(host, 0, &ip) == 0) &&
            !address_host_is_loopback(host) && !address_host_is_any(host)) {
            log_info("setting member local address",
                     LOG_STR("LocalAddr", host));
            url.address.port = 0;
            return url.address;
        }
    }
    log_warn("SetMemberLocalAddr has no effect, because no advertised peer URL "
             "has an IP address other than loopback");
    return (struct net_address){0};
}

int config_gates_verify(const struct config *c, struct buf *why)
{
    bool keeps = c->gates & GATE_LEASE_CHECKPOINT_PERSIST;
    bool checkpoints = c->gates & GATE_LEASE_CHECKPOINT;
    if (keeps && !checkpoints) {
        buf_append_str(why, "enabling feature gate LeaseCheckpointPersist "
                            "requires enabling feature gate LeaseCheckpoint");
        return ERR_INVALID;
    }
    if (checkpoints && !keeps) {
        log_warn(
            "in cofre, the LeaseCheckpoint feature gate persists checkpoints "
            "across restarts even without LeaseCheckpointPersist");
    }
    for (size_t i = 0; i < GATE_COUNT; i++) {
        if ((c->gates & gates[i].bit) && gates[i].use == NO_EFFECT) {
            log_warn("this feature gate has no effect in cofre",
                     LOG_STR("feature-gate", gates[i].name));
        }
    }
    return 0;
}
