/* The part of `migrate check` that compares the members' data. etcd keeps
 * serving with members that have diverged, whereas cofre raises an alarm. */
#include "migrate.h"

struct compared {
    const struct migrate_source *source;
    struct cofre *client;
    struct cofre_reply *hash; /* NULL: it has none */
};

static void compare_add_problem(struct migrate_report *report,
                                const struct compared *a,
                                const struct compared *b, const char *what)
{
    migrate_add(
        &report->problems,
        "%s and %s have diverged: their %s differ; find the member that "
        "differs from the others with `cofrectl endpoint hashkv "
        "--cluster`, and replace it",
        a->source->member->name, b->source->member->name, what);
}

/* Linearizable reads never go back in time, so two rounds over the voters show
 * one that has skipped a revision, even if no later write has changed the
 * hashes. Returns a revision that all voters have; 0: there is a problem. */
static int64_t compare_revisions(const struct compared *all, size_t count,
                                 struct migrate_report *report)
{
    Pb__RangeRequest request = PB__RANGE_REQUEST__INIT;
    const struct compared *previous = NULL;
    int64_t first = 0, last = 0;
    request.key = proto_binary(slice_of("", 1));
    request.count_only = true;
    for (size_t i = 0; i < 2 * count; i++) {
        const struct compared *m = &all[i % count];
        struct cofre_reply *reply = NULL;
        if (m->source->member->is_learner) {
            continue;
        }
        int code = cli_try_call(m->client, &request.base, &reply);
        migrate_need_root(m->client, code);
        if (code != COFRE_OK) {
            migrate_add(&report->problems, "%s cannot serve a read: %s",
                        m->source->member->name, cofre_error_text(m->client));
            return 0;
        }
        int64_t revision = cofre_reply_header(reply).revision;
        cofre_reply_free(reply);
        if (previous && revision < last) {
            compare_add_problem(report, previous, m, "revisions");
            return 0;
        }
        first = first ? first : revision;
        last = revision;
        previous = m;
    }
    return first;
}

/* An older etcd hashes a compacted revision only as its current one. */
static void compare_ask_hash(struct compared *m, int64_t revision)
{
    Pb__HashKVRequest request = PB__HASH_KVREQUEST__INIT;
    request.revision = revision;
    if (cli_try_call(m->client, &request.base, &m->hash) ==
        COFRE_OUT_OF_RANGE) {
        request.revision = 0;
        if (cli_try_call(m->client, &request.base, &m->hash) == COFRE_OK &&
            cofre_reply_header(m->hash).revision != revision) {
            cofre_reply_free(m->hash);
            m->hash = NULL;
        }
    }
}

/* A hash depends on the compact revision too. */
static void compare_hashes(struct compared *all, size_t count, int64_t revision,
                           struct migrate_report *report)
{
    const struct compared *first = NULL;
    for (struct compared *m = all; m < all + count; m++) {
        compare_ask_hash(m, revision);
        first = first || m->hash == NULL ? first : m;
        const Pb__HashKVResponse *own =
            m->hash ? CLI_MESSAGE(Pb__HashKVResponse, m->hash) : NULL;
        const Pb__HashKVResponse *model =
            first ? CLI_MESSAGE(Pb__HashKVResponse, first->hash) : NULL;
        if (own == NULL || own->compact_revision != model->compact_revision) {
            migrate_add(&report->warnings,
                        "the hash of %s could not be compared; try again, with "
                        "a longer --command-timeout for a large store",
                        m->source->member->name);
        } else if (own->hash != model->hash) {
            compare_add_problem(report, first, m, "hashes");
        }
    }
}

void migrate_compare(struct cli *x, const struct migrate_source *sources,
                     size_t count, struct migrate_report *report)
{
    if (count < 2) {
        return;
    }
    struct compared *all = arena_alloc(&x->flags.arena, count * sizeof *all);
    for (size_t i = 0; i < count; i++) {
        all[i] = (struct compared){&sources[i],
                                   cli_open_one(x, sources[i].endpoint)};
        cofre_set_failed(all[i].client, NULL, NULL);
    }
    int64_t revision = compare_revisions(all, count, report);
    if (revision) {
        compare_hashes(all, count, revision, report);
    }
    for (size_t i = 0; i < count; i++) {
        cofre_reply_free(all[i].hash);
        cofre_close(all[i].client);
    }
}
