/* What each step of the search does to a state. */
#include <stdio.h>
#include <string.h>

#include "model.h"

enum {
    /* With more hosts, a round of requests is one step, or the states would not
       fit in memory. */
    INTERLEAVED_HOSTS_MAX = 3,
};

void steps_print(const struct step *s)
{
    static const char *const names[] = {
        [STEP_BEHIND] = "behind",
        [STEP_CRASH] = "crash",
        [STEP_CUT] = "cut",
        [STEP_LOSE_DISK] = "lose the disk",
        [STEP_DAMAGE] = "damage the store",
        [STEP_REPAIR_LINKS] = "repair the links",
        [STEP_START] = "start",
        [STEP_CATCH_UP] = "catch up",
        [STEP_LOOK] = "look",
        [STEP_LEAVE] = "cofre-leave",
        [STEP_RECOVER] = "cofre-recover --yes, ask",
        [STEP_ASK] = "ask",
        [STEP_GIVE_UP] = "give up the command",
    };
    printf("  %s %x %x", names[s->kind], s->a, s->b);
    if (s->lost) {
        printf(", with --lost %d", __builtin_ctz(s->lost));
    }
    putchar('\n');
}

static void steps_strike(struct world *w, struct step s)
{
    w->faults_left--;
    if (s.kind == STEP_LOSE_DISK) {
        model_wipe(w, s.a);
    } else if (s.kind == STEP_DAMAGE) {
        w->hosts[s.a].data.store = STORE_DAMAGED;
        memset(w->seen[s.a], 0, sizeof w->seen[s.a]);
    }
    EACH_NUMBER(i) {
        if (s.kind == STEP_CRASH && s.a & BIT(i)) {
            model_stop(w, i);
        } else if (s.kind == STEP_CUT) {
            w->cut[i] |= s.a & BIT(i) ? s.b : s.b & BIT(i) ? s.a : 0;
        }
    }
    model_elect(w);
}

bool steps_has_rounds(void)
{
    return layout.host_count > INTERLEAVED_HOSTS_MAX;
}

/* Whether another host may still send a claim to this one. */
static bool steps_has_rival(const struct world *w, uint32_t host)
{
    bool has_rival = w->commands_left;
    EACH_NUMBER(i) {
        has_rival |= i != host && w->hosts[i].request == MEMBER_RECOVER;
    }
    return has_rival;
}

/* cofre-leave needs no reports, so it only decides. */
static void steps_ask(struct world *w, uint32_t host, uint32_t other)
{
    bool is_leave = w->hosts[host].request == MEMBER_LEAVE;
    if (is_leave || !steps_has_rounds()) {
        model_ask(w, host, is_leave ? host : other, false);
        return;
    }
    EACH_NUMBER(i) {
        if (w->hosts[host].request) {
            model_ask(w, host, i, false);
        }
    }
    /* The next round replaces the first result before it decides, so only the
     * decision on a rival's claim could read it. */
    if (!steps_has_rival(w, host)) {
        w->seen[host][0] = (struct sighting){0};
    }
}

/* A command begins with its first step that changes anything. Until then, no
 * host could notice it, so an earlier beginning would add no behavior. */
static void steps_begin(struct world *w, struct step s)
{
    const struct world before = *w;
    w->commands_left--;
    model_begin_request(
        w, s.a, s.kind == STEP_LEAVE ? MEMBER_LEAVE : MEMBER_RECOVER, s.lost);
    steps_ask(w, s.a, s.b);
    struct world effect = *w;
    effect.commands_left++;
    effect.hosts[s.a].request = effect.hosts[s.a].declared_lost = 0;
    if (memcmp(&effect, &before, sizeof effect) == 0) {
        *w = before;
    }
}

void steps_apply(struct world *w, struct step s)
{
    switch (s.kind) {
    case STEP_REPAIR_LINKS:
        memset(w->cut, 0, sizeof w->cut);
        model_elect(w);
        break;
    case STEP_START:
        model_start(w, s.a);
        break;
    case STEP_CATCH_UP:
        model_catch_up(w, s.a);
        break;
    case STEP_LOOK:
        model_look(w, s.a);
        break;
    case STEP_LEAVE:
    case STEP_RECOVER:
        steps_begin(w, s);
        break;
    case STEP_ASK:
        steps_ask(w, s.a, s.b);
        break;
    case STEP_GIVE_UP:
        model_end_request(w, s.a);
        break;
    default:
        steps_strike(w, s);
    }
}
