/*
 * The definition of a webhook, which cofrectl writes and the feature reads.
 *
 * A hook is an ordinary key, HOOKS_PREFIX and its name, with a JSON object:
 *
 *   {"prefix":"app/","url":"https://example.com/changes","signed":true}
 *
 * So etcd members apply the same entries, and snapshots and backups
 * contain it. Its progress is a second key, with HOOKS_PROGRESS at the end:
 *
 *   {"revision":17,"error":"example.com:443: connection refused","since":1766}
 *
 * The leader writes it only from time to time, so a new leader may repeat some
 * changes. `error` is the reason of the last failed POST, and `since` the time
 * of the first in a row, in seconds since 1970; both are absent after a
 * success.
 *
 * Secrets are not in the store's keys, which other users may be allowed to
 * read, but in roles, which only root can read. The role with the name of the
 * hook's key has the secret for signatures. With "headers":true the role with
 * HOOKS_HEADERS at the end has the hook's URL and then its headers, a line
 * each. The URL keeps them from being sent to another one. "login":true is for
 * cofrectl: the first header has the user and password of the given URL.
 */
#ifndef HOOKDEF_HOOKDEF_H
#define HOOKDEF_HOOKDEF_H

#include "base/slice.h"

/* The core lets only root change these keys: API_RESERVED_PREFIX. */
#define HOOKS_PREFIX "cofre/hooks/"
#define HOOKS_PROGRESS "/progress"
#define HOOKS_HEADERS "/headers"
/* The revisions that a hook is behind, in /metrics of the leader. */
#define HOOKS_METRIC "cofre_hook_behind_revisions"

enum {
    HOOKS_MAX = 64, /* newer ones wait until an older one is removed */
    HOOKS_NAME_BYTES_MAX = 64,
    HOOKS_OWN_HEADERS_MAX = 16,            /* headers that a user adds */
    HOOKS_OWN_HEADER_BYTES_MAX = 16 << 10, /* all of them */
};

/* Whether a name may be that of a hook: letters, digits, "-" and "_". */
bool hooks_is_name(struct slice name);
/* Checks headers that a user adds: "Name: value", a line each. Returns NULL, or
 * the reason why they cannot be sent, which quotes none of them. */
const char *hooks_check_headers(const char *lines);

#endif
