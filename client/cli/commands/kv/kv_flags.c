/* The flags of get, put and del. */
#include "cli/cli.h"
#include "cli/commands/backup/backup.h"
#include "cli/core/at.h"

/* clang-format off */
#define GET_FLAGS \
    {"at", PFLAG_STRING, "", "read the state at an earlier point: " AT_HELP}, \
    {"consistency", PFLAG_STRING, "l", \
     "linearizable (l) or serializable (s)"}, \
    {"count-only", PFLAG_BOOL, "false", "get only the count"}, \
    {"from-key", PFLAG_BOOL, "false", \
     "get the key and all keys after it, in byte order"}, \
    {"keys-only", PFLAG_BOOL, "false", "get only the keys"}, \
    {"limit", PFLAG_INT, "0", "maximum number of results"}, \
    {"max-create-rev", PFLAG_INT, "0", "maximum create revision"}, \
    {"max-mod-rev", PFLAG_INT, "0", "maximum modification revision"}, \
    {"min-create-rev", PFLAG_INT, "0", "minimum create revision"}, \
    {"min-mod-rev", PFLAG_INT, "0", "minimum modification revision"}, \
    {"order", PFLAG_STRING, "", "ASCEND or DESCEND"}, \
    {"prefix", PFLAG_BOOL, "false", "get the keys with this prefix"}, \
    {"print-value-only", PFLAG_BOOL, "false", \
     "print only values, in the simple format"}, \
    {"raw", PFLAG_BOOL, "false", \
     "print only values, byte for byte and without a newline"}, \
    {"rev", PFLAG_INT, "0", "revision to read at"}, \
    {"sort-by", PFLAG_STRING, "", "CREATE, KEY, MODIFY, VALUE or VERSION"}, \
    {"stream", PFLAG_BOOL, "false", "receive the response as a stream"}
/* clang-format on */
const struct pflag cli_get_flags[] = {GET_FLAGS, {NULL}};
const struct pflag cli_get_own_flags[] = {
    GET_FLAGS,
    {"fail", PFLAG_BOOL, "false",
     "exit with status 7 if the key does not exist"},
    {"from", PFLAG_STRING, "",
     "read from a backup instead of the cluster: a file, a directory or "
     "s3://bucket/prefix"},
    BACKUP_IDENTITY_FLAG,
    {"timeout", PFLAG_DURATION, "0s",
     "with --wait: exit with status 7 after this long (0: wait forever)"},
    {"wait", PFLAG_BOOL, "false", "wait until the key exists"},
    {NULL}};

/* clang-format off */
#define PUT_FLAGS \
    {"ignore-lease", PFLAG_BOOL, "false", "keep the key's current lease"}, \
    {"ignore-value", PFLAG_BOOL, "false", "keep the key's current value"}, \
    {"lease", PFLAG_STRING, "0", \
     "lease ID (in hexadecimal) to attach to the key"}, \
    {"prev-kv", PFLAG_BOOL, "false", "print the previous key-value pair"}, \
    {"ttl", PFLAG_DURATION, "0s", \
     "delete the key after this long, using a dedicated lease (0: never)"}
/* clang-format on */
const struct pflag cli_put_flags[] = {PUT_FLAGS, {NULL}};
const struct pflag cli_put_own_flags[] = {
    PUT_FLAGS,
    {"if-absent", PFLAG_BOOL, "false",
     "write only if the key does not exist; otherwise exit with status 7"},
    {"if-revision", PFLAG_INT, "0",
     "write only if the key was last modified at this revision"},
    {"if-value", PFLAG_STRING, "", "write only if the key has this value"},
    {NULL}};

/* clang-format off */
#define DEL_FLAGS \
    {"from-key", PFLAG_BOOL, "false", \
     "delete the key and all keys after it, in byte order"}, \
    {"prefix", PFLAG_BOOL, "false", "delete the keys with this prefix"}, \
    {"prev-kv", PFLAG_BOOL, "false", "print the deleted key-value pairs"}, \
    {"range", PFLAG_BOOL, "false", "delete a range without the delay"}
/* clang-format on */
const struct pflag cli_del_flags[] = {DEL_FLAGS, {NULL}};
const struct pflag cli_del_own_flags[] = {
    DEL_FLAGS,
    {"dry-run", PFLAG_BOOL, "false",
     "print the keys that would be deleted, without deleting them"},
    {NULL}};
