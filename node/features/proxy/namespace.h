/*
 * A namespace: the clients' keys are stored under a prefix that the clients do
 * not see. Pure: messages are rewritten as bytes, and fields that are not keys
 * are copied, known or not. A request's key becomes prefix + key. Its range_end
 * stays empty if it is empty; "\0" (no end) becomes the end of the prefix's
 * keys; any other becomes prefix + end. Responses are rewritten the other way
 * round.
 */
#ifndef PROXY_NAMESPACE_H
#define PROXY_NAMESPACE_H

#include "base/buf.h"

enum { NAME_SPACE_DEPTH_MAX = 512 }; /* nesting of messages */

struct name_space {
    struct slice prefix; /* empty: no namespace */
    struct buf end;      /* range_end of the prefix; "\0": no key is greater */
};

/* The prefix is borrowed for the namespace's life. */
void name_space_init(struct name_space *ns, struct slice prefix);
void name_space_release(struct name_space *ns);
static inline bool name_space_is_set(const struct name_space *ns)
{
    return ns->prefix.size > 0;
}

/* Append a key or a range_end with the prefix added. */
int name_space_key(const struct name_space *ns, struct slice key,
                   struct buf *out);
int name_space_range_end(const struct name_space *ns, struct slice end,
                         struct buf *out);

enum name_space_message {
    /* requests: adds the prefix */
    NAME_SPACE_RANGE,
    NAME_SPACE_PUT,
    NAME_SPACE_DELETE,
    NAME_SPACE_TXN,
    /* responses: removes the prefix */
    NAME_SPACE_RANGE_ANSWER,
    NAME_SPACE_RANGE_STREAM_ANSWER,
    NAME_SPACE_PUT_ANSWER,
    NAME_SPACE_DELETE_ANSWER,
    NAME_SPACE_TXN_ANSWER,
    NAME_SPACE_KEY_VALUE,  /* also in an event */
    NAME_SPACE_TTL_ANSWER, /* omits keys outside the prefix */
};

/*
 * Appends the rewritten message. ERR_INVALID: malformed, or nested deeper than
 * NAME_SPACE_DEPTH_MAX; ERR_KEY_NOT_FOUND: a request without a key, which would
 * otherwise name the prefix itself; ERR_TOO_LARGE: beyond the buffer's maximum.
 */
int name_space_rewrite(const struct name_space *ns,
                       enum name_space_message what, struct slice message,
                       struct buf *out);

#endif
