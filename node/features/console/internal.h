/* Private to console/. */
#ifndef CONSOLE_INTERNAL_H
#define CONSOLE_INTERNAL_H

#include "features/feature.h"

/* recent.c */
struct recent;
struct recent *recent_new(void); /* the caller frees it with free() */
void recent_tick(struct recent *r, struct node *n);
void recent_json(const struct recent *r, struct buf *out);

#endif
