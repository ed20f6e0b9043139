/* A row of the table of flags. */
#ifndef CONFIG_FLAG_H
#define CONFIG_FLAG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum flag_type {
    FLAG_BOOL,
    FLAG_UINT,
    FLAG_UINT32,
    FLAG_INT,
    FLAG_SIZE, /* a FLAG_INT that may have a unit, as in 8GiB */
    FLAG_DURATION,
    FLAG_STRING,
    FLAG_STATE, /* new, existing, auto */
    FLAG_GATES, /* a uint32_t of bits */
    FLAG_URLS,
};

enum flag_use {
    FLAG_WORKS,
    FLAG_WARNS,   /* parsed, but has no effect; one warning */
    FLAG_RENAMED, /* an older name, which sets its successor; one warning */
    FLAG_OMITTED, /* this build lacks the flag's feature */
};

/* Groups of flags, in the order of --help. */
enum flag_group {
    FLAGS_MEMBER,
    FLAGS_CLUSTER,
    FLAGS_LISTEN,
    FLAGS_TLS,
    FLAGS_PEER_TLS,
    FLAGS_AUTH,
    FLAGS_LIMITS,
    FLAGS_RAFT,
    FLAGS_STORE,
    FLAGS_LOG,
    FLAGS_GROUPS,
};

struct flag {
    const char *name;     /* NULL ends the flags of a feature */
    const char *fallback; /* default value as text */
    const char *help;
    size_t offset; /* in struct config; features leave it 0 */
    enum flag_type type;
    enum flag_use use;
    uint64_t zero_means; /* value stored for 0; 0: no replacement */
    enum flag_group group;
    bool is_secret;  /* see flag_shown_value() */
    bool is_lenient; /* see flag_forgive() */
    /* Only for FLAG_RENAMED. With `implies`, the old flag is a switch that
     * gives its successor this value. */
    const char *successor;
    const char *implies;
    bool is_list;   /* comma-separated; a file may have it as a YAML list */
    bool is_shared; /* all members should agree on it; only for features */
    /* The value that turns a feature off, if the default does not. A build
     * without the feature accepts no other. */
    const char *off;
    /* A file of the member's directory that must not remain while the flag is
     * off, so a build without the feature deletes it. */
    const char *deletes;
    const char *feature; /* set by config_add_feature() */
};

#endif
