/* Private header of apply/: the state, and functions that its files share. */
#ifndef APPLY_INTERNAL_H
#define APPLY_INTERNAL_H

#include "apply.h"
#include "base/arena.h"

struct apply {
    struct apply_config config;
    struct mvcc *const *mvcc;
    struct kvdb *const *db;
    struct lessor *lessor;
    uint64_t store_bytes;
    struct auth *auth;
    struct limits *limits;
    struct auth_caller who; /* user who proposed the current entry */
    uint32_t quirks;        /* bits of enum apply_quirk */
    struct apply_alarm *alarms;
    size_t alarm_count;
    uint32_t nospace_count;
    uint32_t corrupt_count;
    struct arena arena; /* memory for the current entry */
    bool has_client;    /* a client waits for the current entry's response */
    /* Why the response is dropped; the entry still takes effect. 0: it is not.
     */
    int response_err;
    ProtobufCAllocator allocator; /* allocates from `arena` */
};

static inline uint64_t apply_clock_ms(const struct apply *a)
{
    return a->config.hooks.clock_ms(a->config.hooks.ctx);
}

/* These apply one kind of entry. They return only errors of the store; an error
 * for the client is stored in out->err. */
int apply_put(struct apply *a, struct slice message, struct apply_out *out);
int apply_delete(struct apply *a, struct slice message, struct apply_out *out);
int apply_txn(struct apply *a, struct slice message, struct apply_out *out);
int apply_compaction(struct apply *a, struct slice message,
                     struct apply_out *out);
int apply_lease_grant(struct apply *a, struct slice message,
                      struct apply_out *out);
int apply_lease_revoke(struct apply *a, struct slice message,
                       struct apply_out *out);
int apply_lease_checkpoint(struct apply *a, struct slice message,
                           struct apply_out *out);
int apply_alarm(struct apply *a, struct slice message, struct apply_out *out);
int apply_alarms_load(struct apply *a);

/* rights.c: check the permissions of the user; errors are for the client. */
int apply_may_put(struct apply *a, const struct proto_put *put);
int apply_may_delete(struct apply *a, const struct auth_caller *who,
                     const struct proto_delete *del);
int apply_may_txn(struct apply *a, const Pb__TxnRequest *txn);
int apply_may_revoke(struct apply *a, int64_t lease);

/* quirks.c: the user whose permissions decide about an entry of this kind. */
struct auth_caller apply_caller_of(const struct apply *a, uint32_t kind,
                                   struct auth_caller proposer);

/* range.c */
int apply_check_range(struct apply *a, const struct proto_range *range);
bool apply_range_passes(const struct proto_range *r, const struct mvcc_kv *kv);
bool apply_range_is_filtered(const struct proto_range *r);
/* True when the response needs no values, so only the index is read. */
bool apply_range_is_index_only(const struct proto_range *r);
int apply_range_add(const struct proto_range *r, const struct mvcc_kv *kv,
                    struct buf *body);

/* Sets `from` to the smallest key after `key`. */
int apply_continue_after(struct buf *from, struct slice key);

/* order.c */
/* True when the response is not in ascending key order. */
bool apply_range_is_sorted(const struct proto_range *r);
/* Executes a step of a sorted Range: sets `kvs` and `more`, and counts. */
int apply_range_sorted(struct mvcc *m, struct apply_range_job *job,
                       struct buf *body, bool *ret_done);
void apply_order_free(struct apply_order *o); /* NULL is fine */

/* kv.c */
/* Checks a put before it is executed. ERR_LEASE_NOT_FOUND; ERR_KEY_NOT_FOUND:
 * ignore_value or ignore_lease without a key. */
int apply_check_put(struct apply *a, const struct proto_put *put);
/* Execute a put or a deletion and append the fields of the response to `body`,
 * which may be NULL. */
int apply_do_put(struct apply *a, const struct proto_put *put,
                 struct buf *body);
int apply_do_delete(struct apply *a, const struct proto_delete *del,
                    struct buf *body);
void apply_put_of(const Pb__PutRequest *from, struct proto_put *ret);
void apply_delete_of(const Pb__DeleteRangeRequest *from,
                     struct proto_delete *ret);

/* apply.c */
/* Handles the result of building a response: ERR_TOO_LARGE and ERR_CORRUPT set
 * `response_err` and become 0. */
int apply_check_response(struct apply *a, int err);
/* Whether `err`, from before the entry's first change, is damage that only
 * rejects the entry. */
bool apply_survives_damage(const struct apply *a, int err);
bool apply_over_quota(const struct apply *a, uint64_t cost);
void *apply_unpack(struct apply *a, const ProtobufCMessageDescriptor *d,
                   struct slice message);

/* compare.c: evaluates all comparisons of a Txn, without nested ones. */
int apply_compares(struct mvcc *m, const Pb__TxnRequest *txn, bool *ret_holds);
bool apply_compare_reads_record(const Pb__Compare *c);

#endif
