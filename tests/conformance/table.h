/*
 * The rules of the API as a table in text files (rows/). Each row has calls and
 * their expected answers. Example of a file:
 *
 *   # a comment
 *   row semantics-kv.md 2: the rule, after the page and section that define it
 *   Put key a value 1                 an RPC and its request
 *   = @1                              the expected answer, a line per message
 *   Put
 *   = InvalidArgument: etcdserver: key is not provided
 *
 * A line that begins with a blank continues the previous line. A call without
 * an expected answer has to succeed. Requests and answers are in protobuf's
 * text format; colons and quotes can be omitted where the meaning is clear:
 *   @N         a revision, relative to the store's revision before the row. As
 *              the only word: a complete header of the called member (@none: a
 *              header without a revision)
 *   [k=v C M N lease L]  a KeyValue: created, modified, version
 *   PUT[..] DELETE[..] was[..]  events, and the previous KeyValue
 *   {}         an answer without any field
 *   member0 member1 ...  member ids: the leader, the followers; me: the called
 *              member; member100: the member that was added last
 *   lease0 ...           lease ids that the server has chosen in this row
 *   "x"*1000             the bytes, repeated 1000 times
 *   "x"*1000~            as many bytes of noise, which does not compress
 *   $peer                the peer URL of a server that joins
 *   (..)*10              the text ten times, with %d replaced by 0, 1, ...
 *   raw ".."             the encoded message
 * METHOD@leader, METHOD@follower and METHOD@added call that member instead of
 * the one on which the row runs. `A ; B` are messages of one call. Other steps:
 *   until METHOD ..      repeats the call until it has the expected answer
 *   open NAME METHOD ..  a call that stays open (METHOD hasleader ..: with that
 *              metadata); send NAME .., end NAME (half
 *                        close), cut NAME (cancel); the expected lines are the
 *                        next responses, in order for each watcher
 *   heard NAME           expects responses without sending anything
 *   last NAME            expects the last response and ignores earlier ones
 *   pause, resume        stops and resumes reading from the called member
 *   many N METHOD ..     N calls, with %d replaced by 0, 1, ...
 *   wire METHOD|PATH ..  raw HTTP/2 frames, see wire.c
 *   settle               waits until the members agree on the leader
 *   mark                 @N is relative to the current revision from here on
 *   kill, freeze, thaw, stop, start, ended, join ..  see servers.c
 *   same NAME METHOD ..  all calls with this NAME in the row must have equal
 *                        answers
 * Lines between the head of a row and its steps:
 *   only WORD..          one three leader follower etcd cofre; features: not
 *                        the minimal node; newer: an etcd
 *                        3.4 does not have the rule yet
 *   every KIND           runs the row for each unary, server or bidi RPC; * is
 *                        replaced by its name
 * Before the first row of a file, `unchanged`: no row of it changes the store;
 * `servers N FLAG..`: the servers that conformance.sh starts for it (rows/own).
 */
#ifndef TESTS_CONFORMANCE_TABLE_H
#define TESTS_CONFORMANCE_TABLE_H

#include "tests/diff/diff.h"

/* ---- methods.c ---- */
enum method_kind { UNARY = 1, SERVER = 2, BIDI = 4 };
struct method {
    const char *name; /* the name in rows */
    const char *path;
    const ProtobufCMessageDescriptor *request, *answer;
    enum method_kind kind;
};
extern const struct method methods[];
extern const int method_count;
/* Finds the method by the name at the beginning of `name`, which ends at a
 * blank or an @. NULL: there is none. */
const struct method *method_find(const char *name);
/* Whether the server lacks the method: an etcd has none of cofre's own, and a
 * proxy only some. */
bool method_is_absent(const struct side *s, const struct method *m);

/* ---- rows.c: files of rows ---- */
enum only {
    ONLY_ONE = 1,
    ONLY_THREE = 2,
    ONLY_LEADER = 4,
    ONLY_FOLLOWER = 8,
    ONLY_ETCD = 16,
    ONLY_COFRE = 32,
    ONLY_NEWER = 64,
    ONLY_FEATURES = 128,
};

enum { ROW_STEPS_MAX = 80, WANTED_MAX = 48 };

struct row_step {
    int line;
    char *verb; /* in the arena of struct rows */
    char *text;
    char *wanted[WANTED_MAX];
    int wanted_count;
};

struct row {
    const char *file;
    char *rule;
    unsigned only;  /* bits of enum only */
    unsigned every; /* bits of enum method_kind; 0: an ordinary row */
    bool unchanged;
    struct row_step steps[ROW_STEPS_MAX];
    int count;
};

struct rows {
    struct arena arena;
    struct row **rows;
    int count;
};
/* Ends the program with the file and line number if a line is invalid. */
void rows_load(struct rows *r, const char *file);

/* ---- text.c, answer.c: messages from text and to text ---- */
/* Encodes a message. Returns NULL, or the part of the text that is invalid. */
const char *text_encode(struct side *s, int member, const char *text,
                        const ProtobufCMessageDescriptor *d, struct buf *out);
/* Replaces each (..)*N by its repetitions. */
void text_expand(const char *text, struct buf *out);
/* Prints an answer of `member`. Modifies the message. */
void text_answer(struct side *s, int member, ProtobufCMessage *m,
                 struct buf *out);
/* Converts equivalent texts to the same text. */
void text_canonical(const char *text, struct buf *out);
/* Parses a literal of a request, such as "a\001"*3 or abc. Appends its bytes
 * and returns the rest of the text; NULL: there is no literal. */
const char *text_literal(const char *at, struct buf *out);
/* Parses a number in the same way: 5, -1, @2, member1, me, lease0. */
const char *text_number(struct side *s, int member, const char *at,
                        uint64_t *ret);
/* Prints an event in the form of a KeyValue. */
void text_event(struct side *s, Pb__Event *e, struct buf *out);

/* ---- snapshot.c ---- */
/* Prints a summary in one line: whether the pieces are small, have correct
 * remaining sizes and the version, and match the checksum at the end. */
void snapshot_summary(struct side *s, const struct answer *a, struct buf *out);

/* Role number of the member that was added last. */
enum { MEMBER_ADDED = 100 };
void text_note_added(uint64_t id);
uint64_t text_added(void);

/* ---- stream.c: calls that stay open ---- */
enum { OPEN_MAX = 24, LINES_MAX = 4096, LINE_BYTES_MAX = 1 << 20 };
struct open_call {
    char name[16]; /* "": unused */
    struct side *side;
    const struct method *method;
    int member;
    struct grpc_client_call *call; /* NULL: the call has ended */
    char **lines; /* received lines, each allocated by malloc() */
    int count;
    struct buf parts; /* fragments of an incomplete response */
};
void open_call_begin(struct open_call *o, struct side *s, int member,
                     const struct method *m, const char *name, bool has_leader);
/* Waits for a line of the same watcher as `wanted`, and removes it from the
 * list; the caller frees it. NULL: none arrived in time. */
char *open_call_next(struct open_call *o, const char *wanted);
void open_call_close(struct open_call *o);

/* ---- wire.c ---- */
/* Makes the request that `text` describes, and appends a line for each answer.
 */
const char *wire_call(struct side *s, int member, const struct method *m,
                      const char *path, const char *text, struct buf *out);

/* ---- servers.c: the members' processes ---- */
/* Whether `verb` is a step that servers.c runs. */
bool servers_has(const char *verb);
/* Returns NULL, or an error text. */
const char *servers_step(struct side *s, int member, const char *verb,
                         const char *text);
/* Sends SIGTERM to the member. */
const char *servers_stop(int member);

/* ---- run.c ---- */
struct count {
    int passed, failed;
};
/* Runs a row on the member with this role, and an `every` row for each RPC.
 * Prints what differs. */
void run_row(struct side *s, const struct row *row, int role,
             struct count *count);

/* ---- coverage.c ---- */
/* Checks that each RPC has a row, also each in the table of
 * docs/reference/api.md. Prints those without one, and returns their number. */
int coverage(const struct rows *r, const char *page);

#endif
