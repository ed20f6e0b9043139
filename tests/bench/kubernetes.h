/* Shared by the parts of the Kubernetes load: kubernetes.c schedules the calls,
 * kube_store.c makes them as an API server does, kube_watch.c has the watchers
 * of the API servers. */
#ifndef BENCH_KUBERNETES_H
#define BENCH_KUBERNETES_H

#include "meter.h"
#include "proto/proto.h"

enum { KUBE_SERVERS = 3, KUBE_KEY_BYTES_MAX = 96, KUBE_PAGE_ROWS = 500 };

enum kube_kind {
    KUBE_LEASE,
    KUBE_NODE,
    KUBE_POD,
    KUBE_EVENT,
    KUBE_KINDS, /* the load of kubernetes.c has only those before */
    KUBE_DEPLOYMENT = KUBE_KINDS,
    KUBE_CONFIG_MAP,
    KUBE_SECRET,
    KUBE_CUSTOM,
    KUBE_ALL_KINDS,
};

/* ---- kube_objects.c ---- */
extern const char *const kube_prefixes[KUBE_ALL_KINDS];
/* A value for the key, borrowed until the next call. */
ProtobufCBinaryData kube_value(enum kube_kind kind, const char *key,
                               uint64_t now_ns);
bool kube_is_whole(struct slice value);
/* The `now_ns` of the value. */
uint64_t kube_sent_ns(struct slice value);

/* ---- kube_store.c ---- */
struct slice kube_field(struct slice message, uint32_t number);
int64_t kube_number(struct slice message, uint32_t number);
int64_t kube_revision(struct slice answer); /* from the response's header */

/* A transaction that puts or deletes the key if its revision is the expected
 * one, and otherwise gets it. */
struct kube_write {
    enum kube_kind kind;
    char key[KUBE_KEY_BYTES_MAX];
    int64_t revision; /* expected revision of the key; 0: create the key */
    bool deletes;
    /* send an outdated revision first, then the one from the response */
    bool is_stale;
    int64_t lease;
    void (*done)(struct kube_write *w, int64_t revision);
    void *ctx;
    uint64_t due_ns;
    /* Private: */
    struct loop *loop;
    struct grpc_channel *channel;
    int64_t believed;
    bool answered;
};
/* Copies `w`; `done` gets the copy. */
void kube_write(struct loop *l, struct grpc_channel *channel,
                const struct kube_write *w);

/* Lists all keys with a prefix in pages, at the revision of the first page. */
struct kube_list {
    char prefix[KUBE_KEY_BYTES_MAX];
    void (*done)(struct kube_list *l);
    void *ctx;
    uint64_t due_ns;
    uint64_t rows, pages;
    /* Private: */
    struct loop *loop;
    struct grpc_channel *channel;
    int64_t revision;
    uint64_t count;
    char last[KUBE_KEY_BYTES_MAX];
    bool has_more, answered;
};
void kube_list(struct loop *loop, struct grpc_channel *channel,
               const struct kube_list *l);
/* Number of writes and pages that the server refused because of too many
 * requests. They are sent again after a delay. */
uint64_t kube_refused(void);

void kube_grant(struct grpc_channel *channel, int64_t ttl_s,
                void (*done)(void *ctx, int64_t id), void *ctx);

/* Each API server has a compactor. In each interval one of them compacts the
 * revisions that are older than the interval. */
struct kube_compactor;
struct kube_compactor *kube_compactor_new(struct loop *l,
                                          struct grpc_channel *channel,
                                          uint64_t first_ms,
                                          uint64_t interval_ms);
uint64_t kube_compactions(const struct kube_compactor *c);

/* ---- kube_watch.c ---- */
struct kube_watchers;
/* Starts a watcher with prev_kv for each API server and kind. Calls `ready`
 * when all watches have begun. */
struct kube_watchers *kube_watch(struct loop *l, const char *address,
                                 int64_t ttl_s, void (*ready)(void));
/* Number of puts of the kind that all watchers have received. */
uint64_t kube_watched(const struct kube_watchers *w, enum kube_kind kind);
/* Number of deletions of the kind that the first API server has received. */
uint64_t kube_watched_deletes(const struct kube_watchers *w,
                              enum kube_kind kind);
/* Time from the start of each write to the arrival of its event. */
struct times *kube_watch_times(struct kube_watchers *w);
/* Records that the write of this revision was acknowledged. */
void kube_watch_answered(struct kube_watchers *w, int64_t revision);
/* Time from the acknowledgment of each write to the arrival of its event; 0 if
 * the event arrived first. */
struct times *kube_watch_delays(struct kube_watchers *w);

#endif
