/* The RPC of keys.proto, with the columns of proto/rpcs.h. */
#ifndef SEARCH_RPCS_H
#define SEARCH_RPCS_H

#define RPC_OF_Keys "/cofre.Keys/"

/* clang-format off */
#define SEARCH_RPCS(X) \
    X(Keys, List, UNARY, KEYS, READS, PATH("keys/list", pbk, list), UNARY(key_list_begin))
/* clang-format on */

#endif
