/* Private to authfile. */
#ifndef AUTHFILE_INTERNAL_H
#define AUTHFILE_INTERNAL_H

#include "authfile/authfile.h"
#include "base/err.h"
#include "base/text.h"
#include "proto/proto.h"

#define AUTHFILE_BINARY_TAG "tag:yaml.org,2002:binary"

/* Appends a zeroed item to a list in an arena, and returns it. */
#define AUTHFILE_APPEND(a, list, count) \
    ((list) = authfile_grow(a, list, count, sizeof *(list)), &(list)[(count)++])
void *authfile_grow(struct arena *a, void *list, size_t count, size_t size);

/* Searches a list of names, users or roles. NULL: not found. */
#define AUTHFILE_FIND(list, count, name) \
    authfile_find(list, count, sizeof *(list), name)
void *authfile_find(const void *list, size_t count, size_t size,
                    const char *name);

int authfile_compare_ranges(const void *a, const void *b);
/* Sorts all lists, and merges permissions on the same range. */
void authfile_sort(struct authfile *f);

/* How the file states a range: "prefix", "from-key", or "key", which may need
 * an end. */
const char *authfile_range_field(const struct authfile_permission *p,
                                 struct slice *ret_key, struct slice *ret_end);

char *authfile_text(struct arena *a, struct slice s);
const char *authfile_quote(struct arena *a, struct slice s);
int authfile_fail(struct buf *why, const struct authfile_name *name,
                  const char *reason);

#endif
