/* Private to config/: the table of flags, and the steps of config_load(). */
#ifndef CONFIG_INTERNAL_H
#define CONFIG_INTERNAL_H

#include "config.h"

#define CONFIG_PEER_URL "http://localhost:2380"

/* Where a flag's value came from. */
enum config_origin {
    CONFIG_FROM_DEFAULT,
    CONFIG_FROM_FLAG,
    CONFIG_FROM_ENV,
    CONFIG_FROM_FILE,
};

/* The flags of the core, and then those of config_add_feature(). */
extern struct flag flag_table[CONFIG_FLAGS_MAX];
extern size_t flag_count;
/* Those of config_add_feature(); a NULL name ends the list. */
extern struct config_feature config_features[];
/* The flags of all features, terminated by NULL. */
extern const struct flag *const config_feature_flags[];

static inline bool flag_is_obsolete(const struct flag *f)
{
    return f->use == FLAG_WARNS || f->use == FLAG_RENAMED;
}

const struct flag *flag_find(const char *name, size_t size);
/* `f` is FLAG_RENAMED. */
const struct flag *flag_successor(const struct flag *f);
/* Parses `value` into the flag's field. ERR_INVALID, with the text of Go's
 * parser in `why`. */
int flag_set(struct config *c, const struct flag *f, const char *value,
             struct buf *why);
/* The text without the users and passwords of its URLs; the caller frees it. */
char *config_without_logins(const char *value);
/* The value as it may be logged, which the caller frees: without the users and
 * passwords of URLs, and hidden if the flag is secret. With `f` NULL it is
 * hidden, too, since the name of a secret may be mistyped. */
char *flag_shown_value(const struct flag *f, const char *value);
/* The arguments as a JSON array with such values, which the caller frees. */
char *config_shown_arguments(int argc, char **argv);
/* The usage text, which is also a part of --help. */
void flag_print_usage(int fd);
void flag_print_help(int fd);
/* The lines of --version, to standard output. */
void config_print_version(void);

/* Prints shell commands for the start scripts, see variables.c. Returns the
 * exit status. */
int config_print_variables(int argc, char **argv);

/* ---- the steps of config_load() ---- */

void config_set_defaults(struct config *c);

/* Reads a YAML (or JSON) file over the defaults. ERR_*, with the reason in
 * `why`. */
int config_read_file(struct config *c, const char *path, struct buf *why);

/* The text that a flag of this type accepts for a plain scalar of YAML, which
 * the caller frees. */
char *config_yaml_value(const char *text, enum flag_type type);

/* Handles the error of a variable or a key in the file. True: it has become a
 * warning, because etcd 3.7 ignores most of the names that are obsolete, or
 * because a release that ignored the flag has started with such a value. */
bool flag_forgive(const struct flag *f, const char *name, struct buf *why);

/* Reads the ETCD_* variables. A variable whose flag is also set makes the
 * process exit. ERR_INVALID, with the reason in `why`. */
int config_read_environment(struct config *c, struct buf *why);

/* The value of a variable, which the caller frees; NULL: not set. */
char *config_variable(const char *name);

/* Sets level, format and outputs of the log. ERR_*, with the reason in `why`.
 */
int config_open_log(struct config *c, struct buf *why);

/* Changes default URLs to https:// if TLS is configured. */
void config_secure_defaults(struct config *c);

/* A member that listens for peers on 0.0.0.0 and advertises nothing gets the
 * address of the default route, as in etcd. */
void config_default_host(struct config *c);

/* Checks the TLS versions, and that a certificate is configured for https URLs.
 */
int config_check_tls(const struct config *c, struct buf *why);

/* Checks the configuration as a whole. ERR_INVALID or ERR_UNSUPPORTED, with one
 * line of text in `why`. */
int config_verify(struct config *c, struct buf *why);

/* The same for the flags of features. */
int config_check_features(struct config *c, struct buf *why);

/* Sets compact_period_ms or compact_revisions from --auto-compaction-mode and
 * -retention. */
int config_compaction(struct config *c, struct buf *why);

/* Parses "A=true,B=false". ERR_INVALID, with the reason in `why`. */
int config_gates_parse(const char *text, uint32_t *ret_gates,
                       uint32_t *ret_named, struct buf *why);
/* ERR_INVALID: a gate requires another one. */
int config_gates_verify(const struct config *c, struct buf *why);

/* Parses and checks a comma-separated list of URLs; sorts it and removes
 * duplicates. ERR_INVALID, with the reason in `why`. */
int config_parse_urls(const char *text, struct url_list *ret_list,
                      struct buf *why);
void url_list_release(struct url_list *l);
/* Removes white space at both ends, in place. */
char *config_trim(char *text);

#endif
