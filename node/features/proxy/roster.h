/*
 * Keeps a registry (registry.h) up to date: a range of the prefix, then a watch
 * from that revision on. When the watch ends, both start again; until then the
 * old list remains. On the loop thread.
 */
#ifndef PROXY_ROSTER_H
#define PROXY_ROSTER_H

#include "namespace.h"
#include "registry.h"
#include "upstream.h"

struct roster;

/* Lists the proxies under PREFIX/ in the namespace. The upstream must outlive
 * the roster. */
struct roster *roster_new(struct upstream *u, const struct name_space *ns,
                          const char *prefix);
const struct registry *roster_registry(const struct roster *r);
void roster_free(struct roster *r); /* NULL is fine */

#endif
