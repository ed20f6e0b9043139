/*
 * A breadth-first search for small models. Each other file in this directory is
 * one model, and is linked with driver.c to a program; see README.md.
 */
#ifndef MEMBER_RULES_H
#define MEMBER_RULES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The linker redirects the product's calls to __wrap_NAME(). */
#define REPLACES(name) __typeof__(name) __wrap_##name, __real_##name

enum { HOSTS_MAX = 5, FAULTS_MAX = 2, COMMANDS_MAX = 2 };

#define BIT(host) (1u << (host))
#define EACH_HOST(i, w) for (uint32_t i = 0; i < (w)->host_count; i++)

/* A state consists of bytes, so that it has no padding. Before it includes this
 * file, a model defines its own fields as HOST_FIELDS and WORLD_FIELDS. */
#ifndef HOST_FIELDS
#define HOST_FIELDS
#endif
#ifndef WORLD_FIELDS
#define WORLD_FIELDS
#endif
enum { HOST_BYTES = 16, WORLD_BYTES = 16 };

/* Host i is the member i + 1. States that differ only in the hosts' numbers are
 * visited once, so no field but the two sets may contain such a number. */
struct host {
    uint8_t cut;   /* the set of hosts that it cannot reach */
    uint8_t noted; /* a set of hosts, for the model's use */
    union {
        struct {
            uint8_t is_down, is_hung, is_learner, is_leader;
            HOST_FIELDS
        };
        uint8_t bytes[HOST_BYTES];
    };
};

struct world {
    struct host hosts[HOSTS_MAX];
    union {
        struct {
            uint8_t host_count, has_witness, is_witness_lost;
            uint8_t fault_count, command_count;
            WORLD_FIELDS
        };
        uint8_t bytes[WORLD_BYTES];
    };
};
_Static_assert(sizeof(struct world) ==
                   HOSTS_MAX * (2 + HOST_BYTES) + WORLD_BYTES,
               "the model has too many fields");

/* Adds the state that the statements make of `next`, a copy of *w. `text` is a
 * format for the two numbers. */
#define STEP(text, a, b, ...)   \
    do {                        \
        struct world next = *w; \
        rules_name(text, a, b); \
        __VA_ARGS__;            \
        rules_add(&next);       \
    } while (0)

/* The model defines these. The first adds the initial states for a healthy
 * cluster whose first host leads, and the second all successors of a state. */
void model_begin(const struct world *w);
void model_expand(const struct world *w);

/* driver.c */
/* If set, it clears the fields of a new state that make no difference. */
extern void (*rules_normalize)(struct world *w);
void rules_name(const char *text, uint32_t a, uint32_t b);
void rules_add(const struct world *w);
/* Unless the rule holds, prints the steps that have led here, and exits with
 * status 1. */
void rules_check(bool holds, const char *violation);

enum { FAULT_DOWN = 1, FAULT_HUNG = 2, FAULT_CUT = 4, FAULT_WITNESS = 8 };
/* Adds a step for each possible fault of these kinds. */
void rules_add_faults(const struct world *w, uint32_t kinds);
/* Ends the faults of a host and of its links. */
void rules_repair(struct world *w, uint32_t host);

bool rules_is_linked(const struct world *w, uint32_t a, uint32_t b);
/* Whether `host` would sync an entry that `leader` sends. */
bool rules_can_sync(const struct world *w, uint32_t leader, uint32_t host);
/* Whether `leader` could commit an entry. */
bool rules_can_commit(const struct world *w, uint32_t leader);
uint32_t rules_count_voters(const struct world *w);
uint32_t rules_leader(const struct world *w);

#endif
