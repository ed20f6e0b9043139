/*
 * The audit log: a line of JSON for each change that a client makes through
 * this member, and for each rejected request. It names keys, users and members.
 * Of a request it contains only the fields listed in request.c, so never a
 * value, password or token.
 *
 * Path of a Put: the entry is applied -> audit_note() appends a line in memory
 * -> up to 50 ms later a thread writes the lines to the file. Requests never
 * wait for that file: if memory is full of unwritten lines, new ones are
 * dropped and counted, and a line in the log records the gap. Loop thread only.
 */
#ifndef AUDIT_AUDIT_H
#define AUDIT_AUDIT_H

#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>

#include "base/buf.h"
#include "features/feature.h"
#include "logfile/logfile.h"
#include "net/net.h"

struct audit_event {
    const char *method; /* "KV/Put" */
    struct slice user;
    struct slice address;
    enum api_proof proof;
    /* The request: */
    const ProtobufCMessageDescriptor *type; /* NULL: unknown */
    struct slice message;
    /* For an applied transaction, the fields of its TxnResponse: only changes
     * that were made are logged. No data: log everything that was requested. */
    struct slice answer;
    /* The keys deleted with a lease, each encoded as field 1; may be truncated.
     * lost_count is their full number. */
    struct slice lost_keys;
    uint64_t lost_count;
    int64_t revision;   /* revision of the change; 0: none */
    const char *result; /* name of the gRPC code; NULL: OK */
    const char *error;  /* error text, or NULL */
};

struct audit_config {
    struct loop *loop;
    const char *place;    /* a path, "stdout" or "syslog" */
    const char *methods;  /* "KV,Auth/UserAdd,Put"; "": all */
    const char *prefixes; /* "/a/,/b/"; "": all keys */
    struct logfile_rules rules;
};
struct audit;

/* 0 or an errno. A full disk, or a FIFO without a reader, is no error: lines
 * are kept until they can be written. */
int audit_new(const struct audit_config *config, struct audit **ret);
/* Writes the remaining lines, for at most a few seconds. NULL is allowed. */
void audit_free(struct audit *a);
/* Whether events of this method ("KV/Put") are logged. */
bool audit_wants(const struct audit *a, const char *method);
void audit_note(struct audit *a, const struct audit_event *event);
/* Whether the request would change keys. */
bool audit_changes_keys(const ProtobufCMessageDescriptor *type,
                        struct slice message);

struct audit_stats {
    uint64_t lines;
    uint64_t lost;
};
void audit_get_stats(const struct audit *a, struct audit_stats *ret);

/* events.c: their state is the struct audit. */
extern const struct api_hooks audit_hooks;

#endif
