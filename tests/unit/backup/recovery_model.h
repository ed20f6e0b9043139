/* A model of a store whose changes are saved to a repository, and the checks
 * that compare a restored state with it. */
#ifndef TESTS_UNIT_BACKUP_RECOVERY_MODEL_H
#define TESTS_UNIT_BACKUP_RECOVERY_MODEL_H

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "../restore/snapshots.h"

#include "backup/change_writer.h"
#include "backup/recovery.h"
#include "backup/retention.h"
#include "base/mem.h"
#include "base/rng.h"

enum { KEYS = 20, STEPS = 1500, FIRST_REVISION = 1, START_S = 1699972800 };

struct model {
    int64_t revision;
    int64_t now_s;
    struct {
        int64_t created, version, lease;
        int value; /* 0: the key does not exist */
    } keys[KEYS];
};

static struct rng rng;
static struct repository *repository;
static struct buf why;
static const struct recovery_options as_observed;
/* the state after each revision, from FIRST_REVISION on */
static struct model *past;
static size_t past_count;

static int draw(int n)
{
    return (int)rng_below(&rng, (uint64_t)n);
}

static int setup(void **state)
{
    buf_init(&why, REPOSITORY_WHY_MAX);
    return system("rm -rf repository") == 0 &&
                   repository_open("repository", true, &repository, &why) == 0
               ? 0
               : -1;
}

static int teardown(void **state)
{
    repository_close(repository);
    buf_release(&why);
    free(past);
    past = NULL;
    past_count = 0;
    return 0;
}

static void keep_past(const struct model *m)
{
    past = mem_realloc(past, (past_count + 1) * sizeof *past);
    past[past_count++] = *m;
}

/* ---- the cluster ---- */

static void tell(struct change_writer *p, const struct model *m, int key,
                 bool is_delete)
{
    char name[8], value[16];
    Pb__KeyValue kv = PB__KEY_VALUE__INIT;
    Pb__Event event = PB__EVENT__INIT;
    snprintf(name, sizeof name, "k%02d", key);
    snprintf(value, sizeof value, "%d", m->keys[key].value);
    kv.key = (ProtobufCBinaryData){strlen(name), (uint8_t *)name};
    kv.mod_revision = m->revision;
    event.kv = &kv;
    if (is_delete) {
        event.type = PB__EVENT__EVENT_TYPE__DELETE;
    } else {
        kv.value = (ProtobufCBinaryData){strlen(value), (uint8_t *)value};
        kv.create_revision = m->keys[key].created;
        kv.version = m->keys[key].version;
        kv.lease = m->keys[key].lease;
    }
    change_writer_take(p, &event);
}

/* One revision: a few keys are written or deleted. */
static void change(struct model *m, struct change_writer *p)
{
    int first = draw(KEYS), count = 1 + draw(3);
    m->revision++;
    for (int i = 0; i < count; i++) {
        int key = (first + i) % KEYS;
        bool is_delete = m->keys[key].value && draw(4) == 0;
        if (is_delete) {
            memset(&m->keys[key], 0, sizeof m->keys[key]);
        } else {
            m->keys[key].created =
                m->keys[key].value ? m->keys[key].created : m->revision;
            m->keys[key].version++;
            m->keys[key].value = 1 + draw(1000000);
            m->keys[key].lease = draw(3) == 0 ? 100 + draw(50) : 0;
        }
        tell(p, m, key, is_delete);
    }
    keep_past(m);
}

static void store(struct change_writer *p, const struct model *m,
                  struct times *times)
{
    int64_t ttl_s[1000];
    for (size_t i = 0; i < p->lease_count; i++) {
        ttl_s[i] = 10 + p->leases[i];
    }
    assert_int_equal(change_writer_store(p, m->now_s, times, ttl_s, &why), 0);
    assert_int_equal(housekeeping_run(&p->housekeeping, p->repository, &why),
                     0);
    times_release(times);
    times_init(times);
}

/* ---- restoring a state ---- */

static FILE *open_copy(void)
{
    FILE *copy = fopen("copy.db", "w+");
    assert_non_null(copy);
    return copy;
}

struct compared {
    const struct model *m;
    int key;
    bool has_lease[256]; /* in the snapshot, by id */
};

static void read_leases(const char *snapshot, struct compared *c)
{
    struct snapshot_reader *r;
    struct slice id, lease;
    assert_int_equal(snapshot_reader_open(snapshot, &r), 0);
    assert_int_equal(snapshot_reader_bucket(r, "lease"), 0);
    while (snapshot_reader_next(r, &id, &lease) == 0) {
        c->has_lease[id.data[7]] = true;
    }
    snapshot_reader_close(r);
}

static bool compare_key(void *ctx, const struct restore_key *k)
{
    struct compared *c = ctx;
    char name[8], value[16];
    while (c->m->keys[c->key].value == 0) {
        c->key++;
        assert_true(c->key < KEYS);
    }
    snprintf(name, sizeof name, "k%02d", c->key);
    snprintf(value, sizeof value, "%d", c->m->keys[c->key].value);
    assert_true(slice_eq_str(k->key, name));
    assert_true(slice_eq_str(k->value, value));
    assert_int_equal(k->lease, c->m->keys[c->key].lease);
    assert_true(k->lease == 0 || c->has_lease[k->lease]);
    c->key++;
    return true;
}

static void is_state(const char *snapshot, const struct model *m)
{
    struct compared c = {.m = m};
    struct restore_status status;
    int64_t revision;
    read_leases(snapshot, &c);
    assert_int_equal(restore_status_read(snapshot, ".", &status), 0);
    assert_int_equal(status.revision, m->revision);
    assert_int_equal(restore_read_range(snapshot, ".", slice_of("", 1),
                                        slice_of("", 1), compare_key, &c,
                                        &revision),
                     0);
    assert_int_equal(revision, m->revision);
    for (; c.key < KEYS; c.key++) {
        assert_int_equal(m->keys[c.key].value, 0);
    }
}

static int find(const struct at *at, struct recovery_point *m,
                struct repository_list *list)
{
    buf_reset(&why, why.max);
    assert_int_equal(repository_list(repository, list, &why), 0);
    return recovery_find(repository, list, at, m, &why);
}

static void has_state(const struct at *at, const struct model *expected)
{
    struct repository_list list;
    struct recovery_point m;
    assert_int_equal(find(at, &m, &list), 0);
    assert_int_equal(m.revision, expected->revision);
    assert_int_equal(m.revision_latest, expected->revision);
    FILE *copy = open_copy();
    assert_int_equal(
        recovery_fetch(repository, &list, &m, as_observed, copy, &why), 0);
    fclose(copy);
    is_state("copy.db", expected);
    repository_list_release(&list);
}

/* The state of the model when the second `at_s` began. */
static const struct model *model_at(int64_t at_s)
{
    size_t i = past_count - 1;
    while (past[i].now_s >= at_s && i > 0) {
        i--;
    }
    return &past[i];
}

static void is_refused(const struct at *at, const char *text)
{
    struct repository_list list;
    struct recovery_point m;
    assert_int_equal(find(at, &m, &list), ERR_NOT_FOUND);
    assert_non_null(strstr(buf_text(&why), text));
    repository_list_release(&list);
}

#endif
