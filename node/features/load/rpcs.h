/* The RPC of load.proto, with the columns of proto/rpcs.h. */
#ifndef LOAD_RPCS_H
#define LOAD_RPCS_H

#define RPC_OF_Load "/cofre.Load/"

/* clang-format off */
#define LOAD_RPCS(X) \
    X(Load, Summary, UNARY, ADMIN, READS, PATH("load/summary", pbload, summary), UNARY(load_summary))
/* clang-format on */

#endif
