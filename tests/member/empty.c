/*
 * In every state, asks the real formation_decide() what each host without data
 * would do: with its own settings, and if it were set up for another cluster.
 * The decisions are checked, but not executed.
 */
#include <string.h>

#include "model.h"

enum {
    /* Enough to bootstrap. */
    ROUNDS = 16,
    ROUND_MS = 1000,
    OTHER_ID = 50, /* IDs are derived from the token */
};

enum settings { OWN, OTHER_TOKEN, OTHER_NAME_ALONE };

/* All that the checks of a host depend on. */
struct situation {
    struct layout layout;
    uint8_t host;
    struct sighting seen[HOSTS_MAX];
    uint8_t has_data[HOSTS_MAX];
    struct history_state histories[HISTORIES_MAX];
};

static struct formation_report reports[HOSTS_MAX];

/* A member that lists the host keeps connecting to it. NULL: none does. */
static const struct formation_report *empty_find_caller(uint32_t host)
{
    const struct formation_report *caller = NULL;
    EACH_NUMBER(i) {
        if (members_find(&reports[i].members, host + 1) &&
            (caller == NULL || reports[i].has_leader)) {
            caller = &reports[i];
        }
    }
    return caller;
}

/* The main site does not list the standbys. */
static uint32_t empty_count_expected(uint32_t host)
{
    return host < layout.voter_count ? layout.voter_count : layout.host_count;
}

/* The first action other than waiting. The other hosts without data agree to
 * whatever this one proposes. */
static enum formation_action empty_decide(uint32_t host, enum settings settings)
{
    static char other_name[] = "other", expects[] = "the same";
    struct member list[HOSTS_MAX];
    struct members expected = {.list = list};
    bool is_alone = settings == OTHER_NAME_ALONE;
    EACH_NUMBER(i) {
        if (is_alone ? i == host : i < empty_count_expected(host)) {
            struct member *m = &list[expected.count++];
            *m = model_member(i);
            m->id += settings == OWN ? 0 : OTHER_ID;
            m->name = is_alone ? other_name : m->name;
            m->is_standby = !is_alone && i >= layout.voter_count;
        }
    }
    struct formation f = {
        .expected = &expected,
        .self = &list[is_alone ? 0 : host],
        .expects = expects,
        .token = settings == OTHER_TOKEN ? "other" : NULL,
        .listed_count = layout.has_witness || is_alone ? 0 : layout.voter_count,
        .volume = host + 1,
    };
    /* formation_decide() distinguishes the caller from a listed host by its
     * address. */
    static struct formation_report caller;
    if (empty_find_caller(host)) {
        caller = *empty_find_caller(host);
        f.caller = &caller;
    }
    struct formation_decision d = {0};
    for (uint64_t round = 1; round <= ROUNDS && d.action == FORMATION_WAIT;
         round++) {
        EACH_NUMBER(i) {
            reports[i].expects = expects;
            reports[i].bootstrap_members = f.bootstrap_members;
        }
        f.called_ms = f.caller ? round * ROUND_MS : 0;
        formation_decide(&f, reports, round * ROUND_MS, &d);
        buf_release(&d.why);
    }
    return d.action;
}

static bool empty_joins(enum formation_action action)
{
    return action == FORMATION_ADD || action == FORMATION_ADD_STANDBY ||
           action == FORMATION_REPLACE;
}

static void empty_check_own_settings(const struct world *w, uint32_t host)
{
    const struct formation_report *caller = empty_find_caller(host);
    bool has_data = caller, is_one_history = true;
    bool has_leader = caller && caller->has_leader;
    EACH_NUMBER(i) {
        bool is_expected = i < empty_count_expected(host);
        has_data |= is_expected && w->hosts[i].data.exists;
        has_leader |= is_expected && reports[i].has_leader;
        is_one_history &= reports[i].state != FORMATION_MEMBER ||
                          w->hosts[i].data.history == 0;
    }
    enum formation_action action = empty_decide(host, OWN);
    if (action == FORMATION_BOOTSTRAP &&
        (has_data || host >= layout.voter_count)) {
        model_fail("bootstraps a second cluster", host);
    }
    if (empty_joins(action) && !has_leader) {
        model_fail("joins a cluster without a leader", host);
    }
    if (caller && has_leader && is_one_history && action != FORMATION_REPLACE) {
        model_fail("is not replaced, although its cluster works", host);
    }
}

static void empty_check_host(const struct world *w, const struct situation *s)
{
    static struct member_list lists[HOSTS_MAX];
    static char token[] = FORMATION_DEFAULT_TOKEN;
    EACH_NUMBER(i) {
        model_make_report(w->histories, i, &s->seen[i], &lists[i], &reports[i]);
        reports[i].token = reports[i].state == FORMATION_MEMBER ? token : NULL;
        reports[i].has_other_site = i >= layout.voter_count;
    }
    empty_check_own_settings(w, s->host);
    /* Each site may have its own token, which only its members report. */
    bool is_token_known = false;
    EACH_NUMBER(i) {
        is_token_known |=
            reports[i].token &&
            (i < layout.voter_count) == (s->host < layout.voter_count);
    }
    if (is_token_known && empty_joins(empty_decide(s->host, OTHER_TOKEN))) {
        model_fail("joins with another token", s->host);
    }
    if (empty_joins(empty_decide(s->host, OTHER_NAME_ALONE))) {
        model_fail("joins although it was set up as another node", s->host);
    }
}

void empty_check_hosts(const struct world *w)
{
    static struct visited checked;
    EACH_NUMBER(host) {
        if (!w->hosts[host].runs || w->hosts[host].data.exists) {
            continue;
        }
        struct situation s = {.layout = layout, .host = (uint8_t)host};
        memcpy(s.histories, w->histories, sizeof w->histories);
        EACH_NUMBER(i) {
            s.seen[i] = model_sight(w, host, i);
            s.has_data[i] = w->hosts[i].data.exists;
        }
        if (visited_add(&checked, visited_hash(0, &s, sizeof s), 0)) {
            empty_check_host(w, &s);
        }
    }
}
