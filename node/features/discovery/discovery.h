/* Private to discovery/. */
#ifndef DISCOVERY_DISCOVERY_H
#define DISCOVERY_DISCOVERY_H

#include "features/feature.h"

/* Registers this member in the store of --discovery-endpoints, waits until the
 * others are there, too, and sets the initial cluster and its token. Logs the
 * error. */
int discovery_register(struct node *n, struct config *c);

#endif
