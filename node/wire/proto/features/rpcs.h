/* The RPCs that features serve, with the columns of proto/rpcs.h. */
#ifndef PROTO_FEATURES_RPCS_H
#define PROTO_FEATURES_RPCS_H

#define RPC_OF_Load "/cofre.Load/"
#define RPC_OF_Keys "/cofre.Keys/"

/* clang-format off */
#define LOAD_RPCS(X) \
    X(Load, Summary, UNARY, ADMIN, READS, PATH("load/summary", pbload, summary), UNARY(load_summary))
#define SEARCH_RPCS(X) \
    X(Keys, List, UNARY, KEYS, READS, PATH("keys/list", pbk, list), UNARY(key_list_begin))
#define TIMELINE_RPCS(X) \
    X(Times, Callers, UNARY, KEYS, READS, NO_PATH,                             UNARY(timeline_list_callers)) \
    X(Times, History, UNARY, KEYS, READS, PATH("times/history", pbt, history), UNARY(timeline_key_history))
/* clang-format on */

#endif
