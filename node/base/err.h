/*
 * Error codes of the node and the client: 0 is success, every failure is a
 * negative ERR_*. err_name() and err_text() are made from the list below. Texts
 * that API clients see are in api/status.h instead.
 */
#ifndef BASE_ERR_H
#define BASE_ERR_H

#define ERR_LIST(X)                                              \
    X(NOMEM, 1, "out of memory")                                 \
    X(INVALID, 2, "invalid argument")                            \
    X(TOO_LARGE, 3, "size limit exceeded")                       \
    X(CORRUPT, 4, "data is corrupt")                             \
    X(IO, 5, "input/output error")                               \
    X(NOT_FOUND, 6, "not found")                                 \
    X(EXISTS, 7, "already exists")                               \
    X(AGAIN, 8, "temporarily unavailable, try again")            \
    X(CLOSED, 9, "closed")                                       \
    X(TIMEOUT, 10, "timed out")                                  \
    X(COMPACTED, 11, "revision has been compacted")              \
    X(FUTURE, 12, "revision is in the future")                   \
    X(NO_LEADER, 13, "no leader")                                \
    X(NOT_LEADER, 14, "not the leader")                          \
    X(DROPPED, 15, "proposal dropped")                           \
    X(UNAVAILABLE, 16, "not available")                          \
    X(PROTOCOL, 17, "protocol error")                            \
    X(MISMATCH, 18, "belongs to another cluster or member")      \
    X(NO_SPACE, 19, "no space left")                             \
    X(UNSUPPORTED, 20, "not supported")                          \
    X(REFUSED, 21, "refused")                                    \
    X(CANCELED, 22, "canceled")                                  \
    X(LEASE_NOT_FOUND, 23, "lease not found")                    \
    X(KEY_NOT_FOUND, 24, "key not found")                        \
    X(LEADER_CHANGED, 25, "leader changed")                      \
    X(REMOVED, 26, "member has been removed")                    \
    X(BUSY, 27, "in use by another process")                     \
    X(TLS, 28, "the TLS handshake failed")                       \
    X(AUTH_OFF, 29, "authentication is not enabled")             \
    X(USER_EMPTY, 30, "no user specified")                       \
    X(USER_EXISTS, 31, "user already exists")                    \
    X(USER_NOT_FOUND, 32, "no such user")                        \
    X(ROLE_EMPTY, 33, "no role specified")                       \
    X(ROLE_EXISTS, 34, "role already exists")                    \
    X(ROLE_NOT_FOUND, 35, "no such role")                        \
    X(ROLE_NOT_GRANTED, 36, "role is not granted")               \
    X(RIGHT_MISSING, 37, "no permission specified")              \
    X(RIGHT_NOT_GRANTED, 38, "permission is not granted")        \
    X(BAD_LOGIN, 39, "invalid user name or password")            \
    X(NO_PASSWORD, 40, "user has no password")                   \
    X(BAD_TOKEN, 41, "unknown token")                            \
    X(OLD_RIGHTS, 42, "permissions have changed")                \
    X(DENIED, 43, "permission denied")                           \
    X(BAD_AUTH_CHANGE, 44, "invalid user or role change")        \
    X(NO_ROOT_USER, 45, "root user does not exist")              \
    X(NO_ROOT_ROLE, 46, "root user does not have the root role") \
    X(TOO_MANY_LEARNERS, 47, "too many learners")                \
    X(TOO_SMALL, 48, "too small")

enum {
#define ERR_ENUM(name, number, text) ERR_##name = -(number),
    ERR_LIST(ERR_ENUM)
#undef ERR_ENUM
};

/* The constant's name without its prefix ("NOMEM"); "OK" for 0. */
const char *err_name(int err);

/* One lower-case phrase for logs and command lines. */
const char *err_text(int err);

#endif
