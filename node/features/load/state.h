/* The parts of load/ that know the member. */
#ifndef LOAD_STATE_H
#define LOAD_STATE_H

#include "load.h"

struct load_state {
    struct node *node;
    struct load *load; /* NULL: --note-load=false */
    /* How the requests of each RPC are measured; see measure.c. */
    uint8_t measures[API_RPCS_MAX];
};

static inline const char *load_kind_name(const struct load_state *s,
                                         uint32_t kind)
{
    return api_rpc_at(node_api(s->node), kind)->name;
}

/* measure.c */
void load_begin_measuring(struct load_state *s);
/* The user of a call, or its address without one. */
struct slice load_client_of(const struct grpc_call *call);

/* summary.c */
void load_summary(struct grpc_call *call, struct slice message);

/* requests.c */
bool load_serve_requests(void *state, struct admin_request *rq,
                         const char *method, const char *path);

#endif
