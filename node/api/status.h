/*
 * The only table of error texts that clients see; they compare whole strings.
 * API_* are positive, so that they share an int with the negative ERR_*: checks
 * in this module return API_*, the layers below return ERR_*.
 */
#ifndef API_STATUS_H
#define API_STATUS_H

#include "grpc/grpc.h"
#include "proto/proto.h"

#define API_ERROR_LIST(X)                                                     \
    X(KEY_EMPTY, INVALID_ARGUMENT, PROTO_KEY_EMPTY_TEXT)                      \
    X(KEY_NOT_FOUND, INVALID_ARGUMENT, "etcdserver: key not found")           \
    X(VALUE_PROVIDED, INVALID_ARGUMENT, "etcdserver: value is provided")      \
    X(LEASE_PROVIDED, INVALID_ARGUMENT, "etcdserver: lease is provided")      \
    X(TOO_MANY_OPS, INVALID_ARGUMENT, PROTO_TOO_MANY_OPS_TEXT)                \
    X(DUPLICATE_KEY, INVALID_ARGUMENT,                                        \
      "etcdserver: duplicate key given in txn request")                       \
    X(BAD_ENCODING, INTERNAL,                                                 \
      "grpc: error unmarshalling request: proto: wrong wireType")             \
    X(BAD_API_VERSION, INVALID_ARGUMENT,                                      \
      "etcdserver: invalid client api version")                               \
    X(BAD_SORT, INVALID_ARGUMENT, "etcdserver: invalid sort option")          \
    X(REQUEST_TOO_LARGE, INVALID_ARGUMENT, PROTO_TOO_LARGE_TEXT)              \
    X(BAD_ALARM, INVALID_ARGUMENT, "etcdserver: invalid alarm request")       \
    X(COMPACTED, OUT_OF_RANGE, PROTO_COMPACTED_TEXT)                          \
    X(FUTURE, OUT_OF_RANGE, PROTO_FUTURE_TEXT)                                \
    X(LEASE_TTL_TOO_LARGE, OUT_OF_RANGE, "etcdserver: too large lease TTL")   \
    X(NO_SPACE, RESOURCE_EXHAUSTED,                                           \
      "etcdserver: mvcc: database space exceeded")                            \
    X(OVER_LIMIT, RESOURCE_EXHAUSTED, "cofre: tenant limit exceeded")         \
    X(NO_SUCH_LIMIT, NOT_FOUND, "cofre: quota or limit not found")            \
    X(TOO_MANY_LIMITS, RESOURCE_EXHAUSTED,                                    \
      "cofre: at most 50000 prefixes and users can have their own limits")    \
    X(RESPONSE_TOO_LARGE, RESOURCE_EXHAUSTED,                                 \
      "grpc: trying to send message larger than max: the response exceeds "   \
      "2 GiB or the memory that the node has for it; use "                    \
      "pagination. If the request was a write, it has been applied")          \
    X(HTTP_RESPONSE_TOO_LARGE, RESOURCE_EXHAUSTED,                            \
      "cofre: while limits are set, a range over HTTP may use 1/16 of the "   \
      "node's memory; paginate, or use gRPC")                                 \
    X(NO_MEMORY, RESOURCE_EXHAUSTED,                                          \
      "cofre: the node is out of memory; open fewer requests and watches, "   \
      "or add memory")                                                        \
    X(WRITE_TOO_LARGE, RESOURCE_EXHAUSTED,                                    \
      "cofre: the write needs more memory than a member has; split it into "  \
      "smaller ranges, or add memory")                                        \
    X(LEASES_TOO_LARGE, RESOURCE_EXHAUSTED,                                   \
      "cofre: leases and their keys fill the node's memory; delete leased "   \
      "keys, attach fewer keys to one lease, or add memory")                  \
    X(SORT_TOO_SLOW, RESOURCE_EXHAUSTED,                                      \
      "cofre: a sorted range may take at most 5 seconds while the store has " \
      "many free pages; retry, or sort fewer keys")                           \
    X(WATCH_KEYS_TOO_LARGE, RESOURCE_EXHAUSTED,                               \
      "cofre: watches on keys over 1 KiB already use 1/16 of the node's "     \
      "memory")                                                               \
    X(LEASE_NOT_FOUND, NOT_FOUND, PROTO_LEASE_NOT_FOUND_TEXT)                 \
    X(LEASE_EXISTS, FAILED_PRECONDITION, "etcdserver: lease already exists")  \
    X(NOT_LEADER, FAILED_PRECONDITION, "etcdserver: not leader")              \
    X(LEARNER, FAILED_PRECONDITION, PROTO_LEARNER_TEXT)                       \
    X(STANDBY, FAILED_PRECONDITION, PROTO_STANDBY_TEXT)                       \
    X(STANDBY_BEHIND, UNAVAILABLE,                                            \
      "cofre: this standby is behind and may have outdated users; send "      \
      "membership changes to a voter")                                        \
    X(BAD_TRANSFEREE, FAILED_PRECONDITION,                                    \
      "etcdserver: bad leader transferee")                                    \
    X(BAD_MEMBER_URLS, INVALID_ARGUMENT, PROTO_BAD_MEMBER_URLS_TEXT)          \
    X(MEMBER_NOT_FOUND, NOT_FOUND, "etcdserver: member not found")            \
    X(MEMBER_EXISTS, FAILED_PRECONDITION,                                     \
      "etcdserver: member ID already exist")                                  \
    X(PEER_URL_EXISTS, FAILED_PRECONDITION,                                   \
      "etcdserver: Peer URLs already exists")                                 \
    X(TOO_MANY_LEARNERS, FAILED_PRECONDITION, PROTO_TOO_MANY_LEARNERS_TEXT)   \
    X(NOT_A_LEARNER, FAILED_PRECONDITION,                                     \
      "etcdserver: can only promote a learner member")                        \
    X(LEARNER_NOT_READY, FAILED_PRECONDITION, PROTO_LEARNER_NOT_READY_TEXT)   \
    X(TOO_MANY_MEMBERS, RESOURCE_EXHAUSTED,                                   \
      "etcdserver: too many members in cluster")                              \
    X(UNHEALTHY, UNAVAILABLE, PROTO_UNHEALTHY_TEXT)                           \
    X(NOT_ENOUGH_STARTED, UNKNOWN, PROTO_NOT_ENOUGH_STARTED_TEXT)             \
    X(NO_LEADER, UNAVAILABLE, PROTO_NO_LEADER_TEXT)                           \
    X(NOT_JOINED, UNAVAILABLE,                                                \
      "cofre: this member has not caught up with its cluster yet")            \
    X(LEADER_CHANGED, UNAVAILABLE, PROTO_LEADER_CHANGED_TEXT)                 \
    X(STOPPED, UNAVAILABLE, PROTO_STOPPED_TEXT)                               \
    X(TIMEOUT, UNAVAILABLE, PROTO_TIMEOUT_TEXT)                               \
    X(TIMEOUT_APPLY, UNAVAILABLE,                                             \
      "etcdserver: request timed out, waiting for the applied index took "    \
      "too long")                                                             \
    X(CORRUPT, DATA_LOSS, "etcdserver: corrupt cluster")                      \
    X(NO_LEADER_DEADLINE, DEADLINE_EXCEEDED, "context deadline exceeded")     \
    X(TOO_MANY_REQUESTS, UNKNOWN, PROTO_TOO_MANY_REQUESTS_TEXT)               \
    X(DROPPED, UNKNOWN, "raft proposal dropped")                              \
    X(NOT_PRIMARY, UNKNOWN, "not a primary lessor")                           \
    X(UNKNOWN_SERVICE, NOT_FOUND, "unknown service")                          \
    X(UNSUPPORTED, UNIMPLEMENTED, "etcdserver: not supported")                \
    X(DOWNGRADE_FORMAT, INVALID_ARGUMENT,                                     \
      "etcdserver: wrong downgrade target version format")                    \
    X(DOWNGRADE_TARGET, INVALID_ARGUMENT,                                     \
      "etcdserver: invalid downgrade target version")                         \
    X(DOWNGRADE_RUNS, FAILED_PRECONDITION,                                    \
      "etcdserver: cluster has a downgrade job in progress")                  \
    X(NO_CLUSTER_VERSION, FAILED_PRECONDITION,                                \
      "etcdserver: cluster version not found during downgrade")               \
    X(UNKNOWN_METHOD, UNKNOWN, "etcdserver: unknown method")                  \
    X(SESSION_EXPIRED, UNKNOWN, "mutex: session is expired")                  \
    X(ELECTION_NO_LEADER, UNKNOWN, "election: no leader")                     \
    X(ELECTION_NOT_LEADER, UNKNOWN, "election: not leader")                   \
    X(LEADER_MISSING, UNKNOWN, "\"leader\" field must be provided")           \
    X(AUTH_OFF, FAILED_PRECONDITION, PROTO_AUTH_OFF_TEXT)                     \
    X(USER_EMPTY, INVALID_ARGUMENT, PROTO_USER_EMPTY_TEXT)                    \
    X(USER_EXISTS, FAILED_PRECONDITION,                                       \
      "etcdserver: user name already exists")                                 \
    X(USER_NOT_FOUND, FAILED_PRECONDITION, "etcdserver: user name not found") \
    X(ROLE_EMPTY, INVALID_ARGUMENT, "etcdserver: role name is empty")         \
    X(ROLE_EXISTS, FAILED_PRECONDITION, PROTO_ROLE_EXISTS_TEXT)               \
    X(ROLE_NOT_FOUND, FAILED_PRECONDITION, "etcdserver: role name not found") \
    X(ROLE_NOT_GRANTED, FAILED_PRECONDITION,                                  \
      "etcdserver: role is not granted to the user")                          \
    X(RIGHT_MISSING, INVALID_ARGUMENT, "etcdserver: permission not given")    \
    X(RIGHT_NOT_GRANTED, FAILED_PRECONDITION,                                 \
      "etcdserver: permission is not granted to the role")                    \
    X(BAD_LOGIN, INVALID_ARGUMENT,                                            \
      "etcdserver: authentication failed, invalid user ID or password")       \
    X(NO_PASSWORD, UNKNOWN,                                                   \
      "auth: authentication failed, password was given for no password user") \
    X(BAD_TOKEN, UNAUTHENTICATED, PROTO_BAD_TOKEN_TEXT)                       \
    X(OLD_RIGHTS, INVALID_ARGUMENT, PROTO_OLD_RIGHTS_TEXT)                    \
    X(DENIED, PERMISSION_DENIED, "etcdserver: permission denied")             \
    X(BAD_AUTH_CHANGE, INVALID_ARGUMENT,                                      \
      "etcdserver: invalid auth management")                                  \
    X(NO_ROOT_USER, FAILED_PRECONDITION,                                      \
      "etcdserver: root user does not exist")                                 \
    X(NO_ROOT_ROLE, FAILED_PRECONDITION, PROTO_NO_ROOT_ROLE_TEXT)             \
    X(STREAM_SORT, UNIMPLEMENTED,                                             \
      "RangeStream does not support custom sort orders")                      \
    X(STREAM_FILTER, UNIMPLEMENTED,                                           \
      "RangeStream does not support revision filters")

enum api_error {
    API_OK,
#define API_ERROR_ENUM(name, code, text) API_##name,
    API_ERROR_LIST(API_ERROR_ENUM)
#undef API_ERROR_ENUM
        API_ERROR_COUNT,
};

/* gRPC status for an API_* or ERR_*. */
struct api_status {
    enum grpc_code code;
    const char *text;
};
struct api_status api_status_of(int err);
/* The same for an error that has just occurred, on the loop: the text of
 * API_OVER_LIMIT then names the tenant and the limit. A refusal is recorded. */
struct api_status api_status_now(const struct grpc_call *call, int err);
/* Returns GRPC_UNKNOWN if the text is not in the table. */
enum grpc_code api_code_of_text(const char *text);

/* Ends the call with the status of an API_* or ERR_*. */
void api_fail(struct grpc_call *call, int err);
/* Ends the call: its message is malformed. */
void api_fail_unmarshal(struct grpc_call *call);

#endif
