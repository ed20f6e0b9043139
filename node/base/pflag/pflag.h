/*
 * Parses flags like etcdctl and etcd's proxies (cobra's pflag): --name=value,
 * --name value, -n value, -nvalue, bundles of one-letter switches, flags and
 * positional arguments in any order, -- to end the flags. Error texts are
 * pflag's. For the command line and the proxies; the node itself parses its
 * flags like Go's flag package (server/config/).
 */
#ifndef PFLAG_PFLAG_H
#define PFLAG_PFLAG_H

#include <stdbool.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/buf.h"

enum pflag_kind {
    PFLAG_BOOL,
    PFLAG_STRING,
    PFLAG_INT,
    PFLAG_DURATION,
    PFLAG_LIST,  /* repeated values are joined by commas */
    PFLAG_LINES, /* line feeds separate the values, which may have commas */
};

enum pflag_use {
    PFLAG_WORKS,
    PFLAG_WARNS, /* accepted without effect, with a warning */
    /* Not implemented: any value but the initial one is rejected, so that
     * nobody relies on it. */
    PFLAG_REFUSED,
};

struct pflag {
    const char *name; /* NULL ends a table */
    enum pflag_kind kind;
    const char *initial; /* default value, as text */
    const char *help;
    char shorthand; /* 0: none */
    enum pflag_use use;
};

enum { PFLAG_COUNT_MAX = 64 };

struct pflag_value {
    const struct pflag *flag;
    char *text;     /* the value as text, in the set's arena */
    int64_t number; /* for a bool, an int, or a duration in ns */
    bool given;     /* set on the command line */
};

/* The flags of a command, including those that all commands have. */
struct pflag_set {
    struct arena arena;
    struct pflag_value values[PFLAG_COUNT_MAX];
    size_t count;
    int dash; /* number of positional arguments before "--"; -1: no "--" */
};

void pflag_init(struct pflag_set *f);
void pflag_release(struct pflag_set *f);
/* Adds a table of flags with their default values; NULL is fine. */
void pflag_add(struct pflag_set *f, const struct pflag *table);
struct pflag_value *pflag_find(struct pflag_set *f, const char *name);
struct pflag_value *pflag_find_short(struct pflag_set *f, char shorthand);
/* Sets a flag from text. Returns NULL, or an error text (in the set's
 * arena). */
const char *pflag_set(struct pflag_set *f, struct pflag_value *v,
                      const char *text);
/* Parses the flags and removes them from argv, which then holds only the
 * positional arguments; *argc is their number. Returns NULL, or an error text
 * (in the set's arena). */
const char *pflag_parse(struct pflag_set *f, int *argc, char **argv);
bool pflag_bool(struct pflag_set *f, const char *name);
int64_t pflag_int(struct pflag_set *f, const char *name);
const char *pflag_text(struct pflag_set *f, const char *name);
bool pflag_given(struct pflag_set *f, const char *name);

/* Parses a number. Returns NULL, or Go's error text. */
const char *pflag_parse_number(struct arena *a, const char *text, int base,
                               bool is_signed, int64_t *ret_value);

/* Index of the first word that is neither a flag nor a flag's value; -1: there
 * is none before "--". `tables`: all flags that may occur, ended by NULL. */
int pflag_word(const struct pflag *const *tables, int argc, char **argv);

/* Appends the help text for flags, sorted by name. `with_help`: includes
 * --help, for the command `name`. */
void pflag_help(const struct pflag *flags, bool with_help, const char *name,
                struct buf *out);

/* ---- command.c: programs with a sub-command, such as "cofre gateway start"
 * ---- */
struct pflag_command {
    const char *path;    /* "cofre gateway" */
    const char *word;    /* "start" */
    const char *group;   /* description of `path`, one line */
    const char *summary; /* description of the command, one line */
    const struct pflag *flags;
};

/* Parses the arguments of a command. argv[0] is the last word of `path`; flags
 * may be before and after `word`. True: `set`, which the caller has
 * initialized, holds the flags; flags without effect are logged. False: help or
 * an error (also for a flag that is not implemented) was printed, and
 * *ret_status is the exit status: 0 for help, 1 for an error, as in etcd. */
bool pflag_command_parse(const struct pflag_command *c, int argc, char **argv,
                         struct pflag_set *set, int *ret_status);
/* Prints "Error: why", the usage and `why` again on standard error. */
void pflag_command_fail(const struct pflag_command *c, const char *why);

#endif
