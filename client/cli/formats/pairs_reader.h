/* Shared by the parsers of pairs_read(). They get valid UTF-8 without zero
 * bytes, whose lines end with "\n", and return 0 or ERR_INVALID. */
#ifndef CLIENT_CLI_PAIRS_READER_H
#define CLIENT_CLI_PAIRS_READER_H

#include "base/err.h"
#include "pairs.h"

#define PAIRS_NO_ENTRIES "has no entries, so no key is created"
#define PAIRS_NO_BREAK_SPACE "\xc2\xa0"
#define PAIRS_FENCE "this is a Markdown code fence; remove it"

struct pairs_reader {
    struct slice text;
    struct pairs *pairs;
    size_t capacity; /* pairs->list has room for this many elements */
    size_t note_count;
    bool has_content;    /* a mapping or a list, which may be empty */
    bool is_last_used;   /* a key may be set again, which replaces its value */
    size_t refused_line; /* the line that pairs->why names */
    /* Aliases and nesting can make the pairs much larger than the file. */
    size_t bytes_left;
    struct buf path; /* the key of the current level */
    /* The last result of pairs_line_at(), from which the next one counts. */
    size_t counted_offset, counted_line;
};

/* ---- pairs_read.c ---- */
/* The line of an offset in the text, from 1. */
size_t pairs_line_at(struct pairs_reader *r, size_t offset);
/* Whether a line without indentation begins or ends a Markdown code block. */
bool pairs_is_fence(struct slice line);
/* These set pairs->why and return ERR_INVALID. */
int pairs_refuse(struct pairs_reader *r, size_t line, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
int pairs_refuse_at(struct pairs_reader *r, size_t offset, const char *reason);
/* Adds the note: line N: "KEY" PREDICATE. */
void pairs_note(struct pairs_reader *r, size_t line, struct slice key,
                const char *predicate);
/* Subtracts from r->bytes_left, and rejects the file when that is used up. */
int pairs_charge(struct pairs_reader *r, size_t line, size_t bytes);
/* Copies a pair into the list. */
int pairs_add(struct pairs_reader *r, size_t line, struct slice key,
              struct slice value);
/* Begins a level under `name`, which is the end of r->path; `depth` is 0
 * for the outermost one. */
int pairs_descend(struct pairs_reader *r, size_t line, struct slice name,
                  unsigned depth);

/* ---- pairs_yaml.c ---- */
int pairs_parse_yaml(struct pairs_reader *r);

/* ---- pairs_json.c ---- */
/* `format`: PAIRS_JSON, PAIRS_CONSUL, PAIRS_ETCDCTL, or PAIRS_ANY for the one
 * of these that the content has. */
int pairs_parse_json(struct pairs_reader *r, enum pairs_format format);

/* ---- pairs_env.c ---- */
int pairs_parse_env(struct pairs_reader *r);

/* ---- pairs_properties.c ---- */
int pairs_parse_properties(struct pairs_reader *r);

#endif
