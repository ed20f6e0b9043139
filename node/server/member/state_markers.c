/* The marker files in which cofre 0.1 has recorded the state of a data
 * directory, and in which cofre-recover has left its orders up to version 0.6.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/log.h"
#include "server/member/node.h"
#include "state.h"

enum { MARKER_BYTES_MAX = 64 << 10 };

static void markers_read_formation(struct lifecycle *s, const char *text)
{
    struct formation_report r;
    if (formation_report_decode(slice_str(text), &r) == 0) {
        s->volume = r.volume;
        s->bootstrap_members = r.bootstrap_members;
        formation_report_release(&r);
    }
}

/* The expected cluster, the id of the volume, and those of the bootstrap
 * members, separated by commas. The ids are not numbers, so the volume gets a
 * new one. */
static void markers_read_forming(struct lifecycle *s, const char *text)
{
    char *copy = mem_strdup(text), *rest = copy;
    strsep(&rest, " ");
    const char *volume = strsep(&rest, " ");
    if (volume && rest && strstr(rest, volume)) {
        s->volume = node_random();
        s->bootstrap_members = (struct formation_volumes){{s->volume}, 1};
    }
    free(copy);
}

static void markers_read_learner(struct lifecycle *s, const char *text)
{
    s->phase = LIFECYCLE_LEARNER;
    s->is_promoted = true;
}

/* A word for the phase, member id, cluster id, and 1 for a former voter. */
static void markers_read_replaced(struct lifecycle *s, const char *text)
{
    char word[16];
    int was_voter;
    if (sscanf(text, "%15s %" SCNx64 " %" SCNx64 " %d", word, &s->member_id,
               &s->cluster_id, &was_voter) == 4) {
        s->is_promoted = was_voter;
        s->phase = strcmp(word, "asked") == 0   ? LIFECYCLE_REQUESTED
                   : strcmp(word, "given") == 0 ? LIFECYCLE_ADDED
                                                : LIFECYCLE_LEARNER;
    }
}

static void markers_read_outdated(struct lifecycle *s, const char *text)
{
    if (s->phase != LIFECYCLE_REQUESTED && s->phase != LIFECYCLE_ADDED) {
        s->phase = LIFECYCLE_OUTDATED;
    }
}

static void markers_read_yields(struct lifecycle *s, const char *text)
{
    s->phase = strcmp(text, "by command\n") == 0 ? LIFECYCLE_ABANDONED
                                                 : LIFECYCLE_YIELDING;
}

static void markers_read_removed(struct lifecycle *s, const char *text)
{
    s->phase = LIFECYCLE_REMOVED;
}

static void markers_read_restored(struct lifecycle *s, const char *text)
{
    s->restored_revision = strtoll(text, NULL, 10);
    s->is_restore_compared = strstr(text, "checked") != NULL;
}

static void markers_read_differs(struct lifecycle *s, const char *text)
{
    s->store_differs = true;
}

static void markers_read_recover(struct lifecycle *s, const char *text)
{
    s->recovers = true;
}

/* A later marker overrides the phase of an earlier one. */
static const struct {
    const char *path; /* under the data directory */
    void (*read)(struct lifecycle *s, const char *text);
} markers[] = {
    {"forming", markers_read_forming},
    {"formation", markers_read_formation},
    {"joining", markers_read_learner},
    {"learner", markers_read_learner},
    {"member/replaced", markers_read_replaced},
    {"member/outdated", markers_read_outdated},
    {"yields", markers_read_yields},
    {"recover", markers_read_recover},
    {"member/removed", markers_read_removed},
    {"member/restored", markers_read_restored},
    {"member/store.differs", markers_read_differs},
};

bool node_markers_read(struct node *n)
{
    bool has_any = false, recovered = n->state.recovers;
    for (size_t i = 0; i < sizeof markers / sizeof *markers; i++) {
        char *path = mem_printf("%s/%s", n->config->data_dir, markers[i].path);
        struct buf text = BUF_INIT(MARKER_BYTES_MAX);
        if (file_read(path, &text) == 0) {
            markers[i].read(&n->state, buf_text(&text));
            has_any = true;
        }
        buf_release(&text);
        free(path);
    }
    /* The cluster may have continued since cofre-start last ran. */
    const char *mode = n->config->initial_cluster_state;
    if (n->state.recovers && !recovered && mode && strcmp(mode, "auto") != 0) {
        n->state.recovers = false;
        log_warn(
            "cofre-recover had no effect, because this node was not started by "
            "cofre-start; start it once with --force-new-cluster instead");
    }
    return has_any;
}

/* In the order of the table, so that the markers that a crash leaves still give
 * the same phase. The directories are synced, since a marker that came back
 * would undo later changes of the state. */
void node_markers_delete(const struct node *n)
{
    for (size_t i = 0; i < sizeof markers / sizeof *markers; i++) {
        char *path = mem_printf("%s/%s", n->config->data_dir, markers[i].path);
        if (unlink(path) == 0) {
            file_sync_name(path);
        }
        free(path);
    }
}
