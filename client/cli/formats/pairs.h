/*
 * Key-value pairs in files that people review and edit. pairs_write.c writes
 * YAML and JSON; pairs_read.c reads these and the files of other programs.
 *
 * A level of nesting is a "/" in the key, unless the name of the level ends
 * with one. In YAML, bytes that are not UTF-8 have the tag !!binary.
 */
#ifndef CLIENT_CLI_PAIRS_H
#define CLIENT_CLI_PAIRS_H

#include "base/arena.h"
#include "base/buf.h"

enum { PAIRS_FILE_BYTES_MAX = 1 << 30, PAIRS_DEPTH_MAX = 64 };

#define PAIRS_BINARY_TAG "tag:yaml.org,2002:binary"

enum pairs_format {
    PAIRS_ANY, /* recognized by the file's name and content */
    PAIRS_YAML,
    PAIRS_JSON,
    PAIRS_ENV,
    PAIRS_PROPERTIES,
    PAIRS_CONSUL,  /* consul kv export */
    PAIRS_ETCDCTL, /* etcdctl get -w json */
    PAIRS_FORMATS
};
#define PAIRS_FORMAT_NAMES "yaml, json, env, properties, consul or etcdctl"

struct pair {
    struct slice key;
    struct slice value;
    size_t line; /* the line number in the file; 0: none */
};

/* ---- pairs_write.c ---- */
struct pairs_writer;
/* Appends PAIRS_YAML or PAIRS_JSON to `out`, which the caller may empty between
 * two calls. */
struct pairs_writer *pairs_writer_new(struct buf *out, enum pairs_format format,
                                      bool is_nested);
/* Keys must ascend if the writer nests them. ERR_INVALID: the format is JSON,
 * and key or value is not UTF-8; nothing is written. */
int pairs_write(struct pairs_writer *w, struct slice key, struct slice value);
/* Ends the file and frees the writer. */
void pairs_writer_end(struct pairs_writer *w);

/* ---- pairs_read.c ---- */
struct pairs {
    struct pair *list; /* sorted by key */
    size_t count;
    struct arena arena; /* owns all bytes and texts */
    const char *why;    /* after an error: the place and the reason */
    /* Lines about what was left out or may be meant otherwise. */
    struct buf notes;
};

/* Finds a format by its name. ERR_INVALID. */
int pairs_find_format(const char *name, enum pairs_format *ret);
/* Reads a file in UTF-8, or in UTF-16 with a byte order mark; `text` is
 * overwritten. `path` may be "". ERR_INVALID: see ret->why. In both cases the
 * caller calls pairs_release(). */
int pairs_read(struct buf *text, const char *path, enum pairs_format format,
               struct pairs *ret);
void pairs_release(struct pairs *p);

#endif
