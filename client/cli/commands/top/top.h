/*
 * cofrectl top: shows which clients, prefixes and keys cause the members' load.
 * top.c has the main loop, top_ask.c queries the members, top_show.c formats
 * the tables, top_text.c escapes names, top_screen.c draws on the terminal, and
 * top_json.c prints JSON.
 */
#ifndef CLIENT_CLI_TOP_H
#define CLIENT_CLI_TOP_H

#include "cli/cli.h"
#include "proto/load.pb-c.h"

/* ---- top_ask.c ---- */

/* All values are per second. */
struct top_sums {
    double requests, error; /* `error`: maximum error of `requests` */
    double events;
    double bytes_in, bytes_out;
    double work; /* time in seconds that threads were busy */
};

struct top_row {
    struct slice name;
    bool is_cut;
    struct top_sums sums;
};

enum top_table {
    TOP_CLIENTS,
    TOP_PREFIXES,
    TOP_KINDS,
    TOP_KEYS,
    TOP_TABLES,
};

struct top_list {
    struct top_row *rows;
    size_t count;
};

/* Messages of one type, from all members. */
struct top_things {
    const void **items;
    size_t count;
};

struct top_member {
    const char *endpoint;
    struct cofre *client;
    struct cofre_reply *reply; /* NULL: the call failed */
    const char *error;         /* reason if `summary` is NULL */
    const Pbload__SummaryResponse *summary;
    struct cofre_reply *limits; /* NULL: the member has none to show */
    /* Another endpoint has given the same member's summary; `summary` and
     * `error` are then NULL. */
    bool is_repeated;
};

/* The members' statistics, merged. */
struct top {
    struct cli *x;
    struct top_member *members;
    size_t member_count;
    struct arena arena; /* owns the memory of the fields below */
    struct top_sums all;
    double seconds; /* time over which the members have counted */
    struct top_list tables[TOP_TABLES];
    struct top_things answers;      /* Pbload__Answer */
    struct top_things watchers;     /* Pbload__Watcher */
    struct top_things owners;       /* Pbload__Owner */
    struct top_things slow;         /* Pbload__Slow */
    struct top_things slow_members; /* Pbload__SlowMember, each member once */
    struct top_things quotas;       /* Pblim__Quota, the fullest first */
    struct top_things delayed;      /* Pblim__User, for each member */
    uint64_t leases;
};

void top_open(struct top *t, struct cli *x);
/* Queries all members. Exits the process if none has statistics. */
void top_query(struct top *t);
void top_close(struct top *t);

/* ---- top_show.c ---- */
enum top_order {
    TOP_BY_WORK,
    TOP_BY_REQUESTS,
    TOP_BY_EVENTS,
    TOP_BY_BYTES_IN,
    TOP_BY_BYTES_OUT,
    TOP_ORDERS,
};

struct top_style {
    size_t width;
    size_t height; /* lines; 0: not limited, print `rows` rows of each table */
    size_t rows;
    enum top_order order;
    bool has_colour;
    bool is_second; /* show the second page if not all tables fit */
};

/* The name of an order, as --sort takes it. */
extern const char *const top_order_names[TOP_ORDERS];
/* Formats all tables as lines of at most `width` columns, each ended by '\n'.
 */
void top_show(struct top *t, const struct top_style *style, struct buf *out);

/* ---- top_json.c ---- */
void top_json(struct top *t, struct buf *out);

/* ---- top_text.c ---- */
/* Appends a name in at most `width` columns; the middle of a longer one is
 * omitted. Control characters, and characters whose width depends on the
 * terminal, are escaped as \x1b or \u200b. */
void top_text(struct buf *out, struct slice name, size_t width);

/* ---- top_screen.c ---- */
/* True if standard input and output are a terminal with cursor control. */
bool top_screen_is_there(void);
/* Switches the terminal to full-screen mode; the process's exit restores it. */
void top_screen_open(void);
void top_screen_size(size_t *ret_width, size_t *ret_height);
void top_screen_draw(struct slice lines);
/* Waits for a key and returns it. 0: timeout, or the terminal was resized. -1:
 * the user quits. */
int top_screen_key(int timeout_ms);

#endif
