/* Calls to each of the endpoints that a command has chosen. */
#ifndef CLIENT_CLI_ENDPOINT_H
#define CLIENT_CLI_ENDPOINT_H

#include "findings.h"

/* The responses of the endpoints that were reached. */
struct answers {
    size_t count;
    const char **endpoints;
    struct cofre_reply **replies;
    /* Requested only with the status. An entry is NULL for etcd. */
    struct cofre_reply **findings;
    char *error; /* text of the last failure; NULL: none */
};

/* Reports each failure on standard error; `what` names the requested thing. */
void endpoint_call_all(struct cli *x, const char *what,
                       const ProtobufCMessage *request, struct answers *ret);
void answers_free(struct answers *answers);
/* Prints a list of objects with each endpoint, and its response under `name`.
 */
void answers_json(const struct answers *all, const char *name);
/* Prints a table, or its rows without the heading, as --write-out says. */
void endpoint_print_rows(struct cli *x, const char *const *cells,
                         size_t columns, size_t rows);

#endif
