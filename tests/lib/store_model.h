/*
 * The model of the multi-version store for unit tests: the list of all changes,
 * searched from its end. It shares no code with mvcc. Keys and values are
 * numbers, for which each test chooses the bytes.
 */
#ifndef TESTS_LIB_STORE_MODEL_H
#define TESTS_LIB_STORE_MODEL_H

#include <assert.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { MODEL_CHANGES_MAX = 20000 };

struct model_change {
    int64_t revision;
    uint32_t sub; /* the position among the changes of its revision */
    int key;
    bool is_delete; /* the following fields are then 0 */
    int64_t value, lease, create_revision, version;
};

/* Zeroed: an empty store. */
struct store_model {
    size_t count;
    struct model_change changes[MODEL_CHANGES_MAX];
};

/* The last change of the key up to the revision; NULL: none. */
static inline const struct model_change *model_last(const struct store_model *m,
                                                    int key, int64_t revision)
{
    for (size_t i = m->count; i-- > 0;) {
        const struct model_change *c = &m->changes[i];
        if (c->key == key && c->revision <= revision) {
            return c;
        }
    }
    return NULL;
}

/* The key as a read at the revision finds it; NULL: it does not exist. */
static inline const struct model_change *model_live(const struct store_model *m,
                                                    int key, int64_t revision)
{
    const struct model_change *c = model_last(m, key, revision);
    return c && !c->is_delete ? c : NULL;
}

/* The number of keys from `first` up to, but without, `end`. */
static inline int64_t model_count(const struct store_model *m, int first,
                                  int end, int64_t revision)
{
    int64_t count = 0;
    for (int key = first; key < end; key++) {
        count += model_live(m, key, revision) != NULL;
    }
    return count;
}

/* Appends a change as it is, for example one that was read from a snapshot. */
static inline void model_append(struct store_model *m, struct model_change c)
{
    assert(m->count < MODEL_CHANGES_MAX);
    m->changes[m->count++] = c;
}

static inline uint32_t model_next_sub(const struct store_model *m,
                                      int64_t revision)
{
    bool has_begun = m->count && m->changes[m->count - 1].revision == revision;
    return has_begun ? m->changes[m->count - 1].sub + 1 : 0;
}

static inline void model_put(struct store_model *m, int64_t revision, int key,
                             int64_t value, int64_t lease)
{
    const struct model_change *old = model_live(m, key, revision);
    const struct model_change c = {
        .revision = revision,
        .sub = model_next_sub(m, revision),
        .key = key,
        .value = value,
        .lease = lease,
        .create_revision = old ? old->create_revision : revision,
        .version = old ? old->version + 1 : 1,
    };
    model_append(m, c);
}

/* Deletes the keys from `first` up to, but without, `end`, and returns their
 * number. */
static inline int64_t model_delete(struct store_model *m, int64_t revision,
                                   int first, int end)
{
    size_t before = m->count;
    for (int key = first; key < end; key++) {
        if (model_live(m, key, revision)) {
            const struct model_change c = {
                revision, model_next_sub(m, revision), key, .is_delete = true};
            model_append(m, c);
        }
    }
    return (int64_t)(m->count - before);
}

/* Whether the change remains after a compaction to the revision. A deletion at
 * that revision remains, because watchers may begin there. */
static inline bool model_is_kept(const struct store_model *m,
                                 const struct model_change *c, int64_t revision)
{
    return c->revision >= revision ||
           (!c->is_delete && model_last(m, c->key, revision) == c);
}

static inline void model_compact(struct store_model *m, int64_t revision)
{
    size_t kept = 0;
    for (size_t i = 0; i < m->count; i++) {
        if (model_is_kept(m, &m->changes[i], revision)) {
            m->changes[kept++] = m->changes[i];
        }
    }
    m->count = kept;
}

#endif
