/* Converts the data directory of an etcd member before the node reads it. */
#include <stdlib.h>
#include <unistd.h>

#include "base/log.h"
#include "base/mem.h"
#include "datadir/datadir.h"
#include "features/feature.h"

static struct restore_etcd takeover_source(const struct config *c)
{
    return (struct restore_etcd){
        .data_dir = c->data_dir,
        .wal_dir = c->wal_dir,
        .learners_max = c->max_learners,
    };
}

static int takeover_convert(struct node *n, const struct restore_etcd *etcd)
{
    struct restore_taken taken;
    log_info("this data directory belongs to an etcd member; taking it over",
             LOG_STR("path", node_directory(n)));
    int err = restore_take_over(etcd, &taken);
    if (err) {
        return boot_refuse("cannot take over the etcd data directory",
                           node_directory(n), restore_error_text());
    }
    boot_note_conversion(n);
    log_info("took over the etcd data directory",
             LOG_ID("local-member-id", taken.member_id),
             LOG_STR("cluster-version", taken.version),
             LOG_UINT("applied-index", taken.index),
             LOG_UINT("entries-behind", taken.entry_count),
             LOG_STR("its-files-are-in", taken.aside));
    if (taken.has_v2_keys) {
        log_warn("the etcd data directory contains keys of the v2 API, which "
                 "is not supported; they remain in etcd's files",
                 LOG_STR("its-files-are-in", taken.aside));
    }
    return 0;
}

static int takeover_open(void *state)
{
    struct node *n = *(struct node **)state;
    const struct config *c = node_config(n);
    const struct restore_etcd etcd = takeover_source(c);
    struct restore_taken taken;
    char *db = mem_printf("%s/snap/db", node_directory(n));
    bool is_etcd = access(db, F_OK) == 0;
    free(db);
    if (!is_etcd) { /* a crash may have interrupted the last steps of a
                       conversion */
        return restore_take_over(&etcd, &taken) == 0
                   ? 0
                   : boot_refuse(
                         "cannot finish taking over the etcd data directory",
                         node_directory(n), restore_error_text());
    }
    if (strcmp(config_text(c, "take-over"), "refuse") == 0) {
        return boot_refuse("this data directory belongs to an etcd member",
                           node_directory(n),
                           "start without --take-over=refuse, or with an empty "
                           "data directory");
    }
    return takeover_convert(n, &etcd);
}

static int takeover_check(const struct config *c)
{
    const struct restore_etcd etcd = takeover_source(c);
    struct restore_taken taken;
    int err = restore_preview_take_over(&etcd, &taken);
    if (err) {
        log_error("cannot take over the etcd data directory",
                  LOG_STR("error", restore_error_text()));
        return err;
    }
    if (taken.has_v2_keys) {
        log_warn("the data directory has keys of the v2 API, or had some "
                 "recently; they will not be migrated");
    }
    log_info("the etcd data directory can be taken over",
             LOG_STR("data-dir", c->data_dir));
    return 0;
}

static int takeover_run_check(int argc, char **argv)
{
    return node_check_settings(argc, argv, takeover_check);
}

static int takeover_configure(struct config *c, struct buf *why)
{
    return config_check_word(c, "take-over", "allow, refuse", why);
}

const struct feature takeover_feature = {
    .state_bytes = sizeof(struct node *),
    .commands =
        (const struct feature_command[]){{"check-takeover", takeover_run_check},
                                         {NULL}},
    .usage =
        "  cofre check-takeover [flags]\n"
        "    Check an etcd member's settings and data, and change nothing.\n"
        "\n",
    .configure = takeover_configure,
    .open = takeover_open,
};
