/* The RPC of findings.proto, with the columns of proto/rpcs.h. */
#ifndef FINDINGS_RPCS_H
#define FINDINGS_RPCS_H

#define RPC_OF_Findings "/cofre.Findings/"

/* clang-format off */
#define FINDINGS_RPCS(X) \
    X(Findings, List, UNARY, USER, READS, PATH("findings/list", pbf, list), EVERYWHERE(findings_list))
/* clang-format on */

#endif
