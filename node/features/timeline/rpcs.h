/* The RPCs of times.proto, with the columns of proto/rpcs.h. */
#ifndef TIMELINE_RPCS_H
#define TIMELINE_RPCS_H

/* clang-format off */
#define TIMELINE_RPCS(X) \
    X(Times, Callers, UNARY, KEYS, READS, NO_PATH,                             UNARY(timeline_list_callers)) \
    X(Times, History, UNARY, KEYS, READS, PATH("times/history", pbt, history), UNARY(timeline_key_history))
/* clang-format on */

#endif
