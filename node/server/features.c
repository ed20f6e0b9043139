/* The life cycle of the features in feature_list. */
#include <stdlib.h>

#include "base/mem.h"
#include "internal.h"
#include "notes/notes.h"

#define EACH_BUILT(e)                                                \
    for (const struct feature_entry *e = feature_list; e->name; e++) \
        if (e->feature)

void server_add_features(void)
{
    for (const struct feature_entry *e = feature_list; e->name; e++) {
        config_add_feature(&(struct config_feature){
            .name = e->name,
            .is_built = e->feature != NULL,
            .flags = e->flags,
            .usage = e->feature ? e->feature->usage : NULL,
            .check = e->feature ? e->feature->configure : NULL,
        });
    }
}

bool server_run_command(int argc, char **argv, int *ret_status)
{
    EACH_BUILT(e) {
        const struct feature_command *c = e->feature->commands;
        for (; argc > 1 && c && c->name; c++) {
            if (strcmp(argv[1], c->name) == 0) {
                *ret_status = c->run(argc - 1, argv + 1);
                return true;
            }
        }
    }
    return false;
}

int node_features_open(struct node *n)
{
    EACH_BUILT(e) {
        if (e->feature->state_bytes) {
            struct node **state = mem_zalloc(e->feature->state_bytes);
            *state = n;
            n->features = mem_realloc(n->features, (n->feature_count + 1) *
                                                       sizeof *n->features);
            n->features[n->feature_count++] =
                (struct node_feature){e->feature, state};
        }
    }
    int err = 0;
    NODE_EACH_FEATURE(f, n, open) {
        err = err ? err : f->is->open(f->state);
    }
    return err;
}

static void node_features_delete_leftovers(const struct node *n)
{
    for (const struct feature_entry *e = feature_list; e->name; e++) {
        const struct flag *f = e->feature ? NULL : e->flags;
        for (; f && f->name; f++) {
            if (f->deletes) {
                notes_delete(n->paths.member,
                             &(struct notes_kind){.file = f->deletes,
                                                  .name = f->deletes});
            }
        }
    }
}

int node_features_start(struct node *n)
{
    node_features_delete_leftovers(n);
    int err = 0;
    NODE_EACH_FEATURE(f, n, start) {
        err = err ? err : f->is->start(f->state);
    }
    return err;
}

void node_features_close(struct node *n)
{
    while (n->feature_count) {
        const struct node_feature *f = &n->features[--n->feature_count];
        if (f->is->close) {
            f->is->close(f->state);
        }
        free(f->state);
    }
    free(n->features);
    n->features = NULL;
}
