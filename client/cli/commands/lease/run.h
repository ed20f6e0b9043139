/*
 * cofrectl run: starts a command with keys as its environment (run_env.c), and
 * keeps keys while it lives (run_register.c). run.c supervises the command.
 */
#ifndef CLIENT_CLI_RUN_H
#define CLIENT_CLI_RUN_H

#include <cofre_recipes.h>

#include "cli/cli.h"

/* ---- run_env.c ---- */
struct run_source {
    const char *prefix;
    struct cofre_view *view;
};

struct run_env {
    struct arena arena;
    char **list; /* "NAME=VALUE", sorted by name and terminated by NULL */
};

/* Makes the environment from this process's own and the views' keys; later
 * sources take precedence. Returns NULL, or the error text. In both cases the
 * caller releases ret->arena. */
const char *run_env_make(const struct run_source *sources, size_t count,
                         struct run_env *ret);
bool run_env_equals(const struct run_env *a, const struct run_env *b);

/* ---- run_register.c ---- */
struct run_registration;
/* Puts the pairs "KEY=VALUE" with a lease that is renewed while the client's
 * loop runs, and puts them again if it is lost. Exits the process if the first
 * attempt fails. */
struct run_registration *run_register(struct cli *x, char **pairs, size_t count,
                                      int64_t ttl_s);
/* Deletes the keys. Accepts NULL. */
void run_unregister(struct run_registration *r);

#endif
