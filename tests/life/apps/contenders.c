/*
 * Applications that compete for a lock or in an election, and one that observes
 * them. A contender cancels a call that takes too long, and repeats it with the
 * same lease on the next member. The winner's key must remain the oldest one
 * until it resigns or its lease runs out.
 */
#include <sys/param.h>

#include "apps.h"
#include "proto/election.pb-c.h"
#include "proto/lock.pb-c.h"

enum { CONTENDERS = 2, HOLD_MS_MAX = 8 * SECOND, WAIT_MS_MAX = 6 * SECOND };

static const char lost_errors[] =
    PROTO_LEASE_NOT_FOUND_TEXT "|session is expired|election: not leader";
static bool is_election;

static const struct change *contenders_find_first(int64_t revision)
{
    size_t count;
    const struct change *first = NULL;
    const struct change **all =
        ledger_list(TEXT("queue/"), TEXT("queue0"), revision, &count);
    for (size_t i = 0; i < count; i++) {
        if (first == NULL || all[i]->create_revision < first->create_revision) {
            first = all[i];
        }
    }
    return first;
}

static void contenders_hold(const struct session *s)
{
    app_sleep(life_pick(PACED(HOLD_MS_MAX)));
    const struct change *first = contenders_find_first(ledger.revision);
    if (session_is_valid(s) && (first == NULL || first->lease != s->lease)) {
        life_fail("%s holds the lock, but another client can take it",
                  app->name);
    }
}

/* These two return whether the session can be used again. After a failed
 * release it cannot, because that request may still take effect. */
static bool contenders_lock(const struct session *s)
{
    const Pbl__LockResponse *r =
        CALL(Lock, Lock, pbl__lock, .name = TEXT("queue"), .lease = s->lease);
    if (r == NULL) {
        return true;
    }
    contenders_hold(s);
    return life_chance(85) && CALL(Lock, Unlock, pbl__unlock, .key = r->key);
}

static bool contenders_campaign(const struct session *s)
{
    const Pbe__CampaignResponse *r =
        CALL(Election, Campaign, pbe__campaign, .name = TEXT("queue"),
             .lease = s->lease, .value = keys_new_value(0));
    if (r == NULL) {
        return true;
    }
    app->next.errors = lost_errors;
    CALL(Election, Proclaim, pbe__proclaim, .leader = r->leader,
         .value = keys_new_value(0));
    REQUIRE(!session_is_valid(s) ||
            !strstr(app->error, "election: not leader"));
    contenders_hold(s);
    return life_chance(85) &&
           CALL(Election, Resign, pbe__resign, .leader = r->leader);
}

static void contenders_step(void *state)
{
    struct session **current = state, *s = *current;
    bool keeps = session_is_valid(s);
    if (keeps && life_chance(15)) {
        session_check_ttl(s);
    } else if (keeps) {
        app->next.errors = lost_errors;
        app->next.cancel_ms = 1 + life_pick(PACED(WAIT_MS_MAX));
        keeps = is_election ? contenders_campaign(s) : contenders_lock(s);
    }
    if (s && !keeps) {
        session_end(s);
    }
    *current = keeps ? s : session_new();
}

static void contenders_observe(void *state)
{
    int64_t seen = ledger.seen_revision;
    app->next.errors = "election: no leader";
    const Pbe__LeaderResponse *r =
        CALL(Election, Leader, pbe__leader, .name = TEXT("queue"));
    if (r) {
        REQUIRE(r->header->revision >= seen);
        ledger_compare(contenders_find_first(r->header->revision), r->kv, true);
    }
    struct stream *s = client_open(RPC_PATH(Election, Observe));
    if (s == NULL) {
        return;
    }
    SEND(s, pbe__leader_request, true, .name = TEXT("queue"));
    for (int64_t created = 0;
         !workload.is_leaving &&
         (r = RECEIVE(s, pbe__leader_response, world.now_ms + WAIT_MS_MAX));) {
        ledger_compare(ledger_get(app_text(r->kv->key), r->kv->mod_revision),
                       r->kv, true);
        REQUIRE(r->kv->create_revision >= created);
        created = r->kv->create_revision;
    }
    stream_close(s);
}

void contenders_begin(void)
{
    static struct session *sessions[CONTENDERS];
    is_election = life_chance(30);
    for (uint32_t i = 0; i < CONTENDERS; i++) {
        app_start("contender", "light", 200, contenders_step, &sessions[i]);
        sessions_keep_alive(&sessions[i]);
    }
    if (is_election) {
        app_start("observer", "light", 5 * SECOND, contenders_observe, NULL);
    }
}
