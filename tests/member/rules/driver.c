/* The search, and what all models know of hosts and links; see rules.h. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bug.h"
#include "base/idmap.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/table.h"
#include "rules.h"

struct step {
    const char *text; /* NULL: the state itself is being checked */
    uint32_t a, b;
};

struct visit {
    struct world world;
    struct step step;
    struct visit *parent, *next;
};

static struct idmap visited; /* by hash */
static struct visit *current, **queue_end;
static struct step step;
void (*rules_normalize)(struct world *w);

/* ---- the search ---- */

static uint8_t rules_renumber(uint8_t set, const uint32_t *order)
{
    uint8_t renumbered = 0;
    for (uint32_t i = 0; set && i < HOSTS_MAX; i++) {
        renumbered |= (uint8_t)((set >> order[i] & 1) << i);
    }
    return renumbered;
}

static int rules_compare(const struct host *a, const struct host *b)
{
    int order = memcmp(a->bytes, b->bytes, HOST_BYTES);
    return order ? order : (a->cut != 0) - (b->cut != 0);
}

/* The hash of the state with its hosts sorted. */
static uint64_t rules_hash(const struct world *w)
{
    struct world sorted = *w;
    uint32_t order[HOSTS_MAX] = {0, 1, 2, 3, 4};
    EACH_HOST(i, w) {
        uint32_t at = i;
        for (; at && rules_compare(&w->hosts[order[at - 1]], &w->hosts[i]) > 0;
             at--) {
            order[at] = order[at - 1];
        }
        order[at] = i;
    }
    EACH_HOST(i, w) {
        struct host *h = &sorted.hosts[i];
        *h = w->hosts[order[i]];
        h->cut = rules_renumber(h->cut, order);
        h->noted = rules_renumber(h->noted, order);
    }
    return table_hash(slice_of(&sorted, sizeof sorted)) | 1;
}

void rules_name(const char *text, uint32_t a, uint32_t b)
{
    step = (struct step){text, a, b};
}

void rules_add(const struct world *w)
{
    struct visit v = {*w, step, current};
    if (rules_normalize) {
        rules_normalize(&v.world);
    }
    uint64_t hash = rules_hash(&v.world);
    if (idmap_get(&visited, hash) == NULL) {
        *queue_end = mem_dup(&v, sizeof v);
        idmap_put(&visited, hash, *queue_end);
        queue_end = &(*queue_end)->next;
    }
    step.text = NULL;
}

static void rules_print(const struct visit *v, const struct step *last)
{
    if (v && v->parent) {
        rules_print(v->parent, &v->step);
    } else if (v) {
        uint32_t voters = rules_count_voters(&v->world);
        printf("  %u voters, %u standbys%s\n", voters,
               v->world.host_count - voters,
               v->world.has_witness ? ", a witness" : "");
        rules_print(NULL, &v->step);
    }
    if (last->text) {
        printf("  ");
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
        printf(last->text, last->a, last->b);
        printf("\n");
    }
}

void rules_check(bool holds, const char *violation)
{
    if (!holds) {
        rules_print(current, &step);
        printf("%s\n", violation);
        exit(1);
    }
}

/* ---- hosts and links ---- */

void rules_add_faults(const struct world *w, uint32_t kinds)
{
    if (w->fault_count == FAULTS_MAX) {
        return;
    }
    EACH_HOST(i, w) {
        if (kinds & FAULT_DOWN && !w->hosts[i].is_down) {
            STEP("host %u goes down", i, 0, next.fault_count++,
                 next.hosts[i].is_down = true);
        }
        if (kinds & FAULT_HUNG && !w->hosts[i].is_hung) {
            STEP("the disk of host %u hangs", i, 0, next.fault_count++,
                 next.hosts[i].is_hung = true);
        }
        for (uint32_t k = 0; kinds & FAULT_CUT && k < i; k++) {
            STEP("the link between hosts %u and %u is cut", k, i,
                 next.fault_count++, next.hosts[i].cut |= BIT(k),
                 next.hosts[k].cut |= BIT(i));
        }
    }
    if (kinds & FAULT_WITNESS && w->has_witness) {
        STEP("the witness is lost", 0, 0, next.fault_count++,
             next.is_witness_lost = true);
    }
}

void rules_repair(struct world *w, uint32_t host)
{
    EACH_HOST(i, w) {
        w->hosts[i].cut &= (uint8_t)~BIT(host);
    }
    w->hosts[host].cut = 0;
    w->hosts[host].is_down = w->hosts[host].is_hung = false;
}

bool rules_is_linked(const struct world *w, uint32_t a, uint32_t b)
{
    return !w->hosts[a].is_down && !w->hosts[b].is_down &&
           !(w->hosts[a].cut & BIT(b));
}

bool rules_can_sync(const struct world *w, uint32_t leader, uint32_t host)
{
    return rules_is_linked(w, leader, host) && !w->hosts[host].is_hung;
}

bool rules_can_commit(const struct world *w, uint32_t leader)
{
    uint32_t votes = w->has_witness && !w->is_witness_lost;
    EACH_HOST(i, w) {
        votes += !w->hosts[i].is_learner && rules_can_sync(w, leader, i);
    }
    return !w->hosts[leader].is_learner && !w->hosts[leader].is_down &&
           votes * 2 > rules_count_voters(w) + w->has_witness;
}

uint32_t rules_count_voters(const struct world *w)
{
    uint32_t count = 0;
    EACH_HOST(i, w) {
        count += !w->hosts[i].is_learner;
    }
    return count;
}

uint32_t rules_leader(const struct world *w)
{
    uint32_t leader = 0;
    while (!w->hosts[leader].is_leader) {
        leader++;
    }
    return leader;
}

int main(int argc, char **argv)
{
    struct visit *first = NULL;
    if (argc > 2 || (argc == 2 && !bug_set(argv[1]))) {
        fprintf(stderr, "usage: %s [BUG]\n", argv[0]);
        return 2;
    }
    log_level_least = LOG_LEVEL_FATAL;
    queue_end = &first;
    for (uint8_t hosts = 1; hosts <= HOSTS_MAX; hosts++) {
        for (uint8_t voters = 1; voters <= hosts; voters++) {
            struct world w = {.host_count = hosts};
            EACH_HOST(i, &w) {
                w.hosts[i].is_leader = i == 0;
                w.hosts[i].is_learner = i >= voters;
            }
            for (; w.has_witness <= (voters % 2 == 0); w.has_witness++) {
                model_begin(&w);
            }
        }
    }
    for (current = first; current; current = current->next) {
        model_expand(&current->world);
    }
    printf("%zu states\n", visited.count);
    return 0;
}
