/*
 * The version of etcd that cofre reports to clients, members and scripts;
 * everything that compares versions takes it from here. cofre's own release is
 * COFRE_VERSION.
 */
#ifndef BASE_VERSION_H
#define BASE_VERSION_H

#include <stdbool.h>
#include <stdint.h>

#define ETCD_SERIES "3.7"
#define ETCD_VERSION ETCD_SERIES ".4"
/* The version of the store's format: it changes with a series, not within
 * one. */
#define ETCD_STORAGE_VERSION ETCD_SERIES ".0"

/* The file in a member's directory that names the etcd release whose rules the
 * member follows while the cluster version is inherited. A restore writes only
 * the series, such as "3.5". */
#define VERSION_FOLLOWED_FILE "etcd-version"

/* All zeros: unknown. */
struct version {
    uint32_t major, minor, patch;
};

struct version_text {
    char text[36];
};

/* Parses a semantic version such as "3.7.1" or "3.7.0-rc.1". Any other text,
 * and NULL, give the unknown version. */
struct version version_parse(const char *text);
/* The text is empty for the unknown version. */
struct version_text version_format(struct version v);
bool version_is_known(struct version v);
bool version_is_less(struct version a, struct version b);
/* The same version with the patch number 0, as in a cluster version. */
struct version version_series(struct version v);

/* Whether a cluster with this version was taken over from an older etcd, and
 * has not been finalized. */
bool version_is_inherited(struct version cluster);

#endif
