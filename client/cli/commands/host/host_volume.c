/*
 * host data-dir: the data directory of a node without this setting, for the
 * start scripts.
 *
 * Compose files that were written for other etcd images mount the volume at the
 * data directory of that image. The node uses this directory if such a volume
 * exists, and if the current directory is only an anonymous volume, which
 * Docker deletes with the container.
 */
#include <ctype.h>
#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "host.h"

enum { PATH_BYTES_MAX = 4096, VOLUME_ID_SIZE = 64 };

/* Mount points of other images' compose files, and the data directory under
 * each. */
static const char *const places[][2] = {
    {"/bitnami", "/bitnami/etcd/data"},
    {"/bitnami/etcd", "/bitnami/etcd/data"},
    {"/bitnami/etcd/data", "/bitnami/etcd/data"},
    {"/etcd", "/etcd"},
    {"/var/lib/etcd", "/var/lib/etcd"},
    {"/etcd-data", "/etcd-data"},
    {"/etcd_data", "/etcd_data"},
};

/* Whether the directory on the host is that of a volume without a name:
 * .../ID/_data, with an ID of 64 hexadecimal digits. */
static bool host_volume_is_anonymous(char *directory)
{
    static const char end[] = "/_data";
    size_t size = strlen(directory);
    if (size > sizeof end &&
        strcmp(directory + size - sizeof end + 1, end) == 0) {
        directory[size - sizeof end + 1] = '\0';
    }
    const char *name = strrchr(directory, '/');
    name = name ? name + 1 : directory;
    return strspn(name, "0123456789abcdef") == VOLUME_ID_SIZE &&
           name[VOLUME_ID_SIZE] == '\0';
}

/* The data directory on the volume of another image; "": there is none. */
static const char *host_volume_of_others(void)
{
    char line[3 * PATH_BYTES_MAX], from[PATH_BYTES_MAX], at[PATH_BYTES_MAX];
    char options[PATH_BYTES_MAX], here[PATH_BYTES_MAX] = "";
    const char *found = "";
    bool is_anonymous = false;
    FILE *f = fopen("/proc/self/mountinfo", "re");
    if (getcwd(here, sizeof here) == NULL) {
        here[0] = '\0';
    }
    while (f && fgets(line, sizeof line, f)) {
        /* Fields 4 to 6: the mounted directory, the mount point, the options.
         */
        if (sscanf(line, "%*s %*s %*s %4095s %4095s %4095s", from, at,
                   options) != 3) {
            continue;
        }
        if (strcmp(at, here) == 0) {
            is_anonymous = host_volume_is_anonymous(from);
        }
        for (size_t i = 0; i < sizeof places / sizeof *places; i++) {
            if (strcmp(at, places[i][0]) == 0 &&
                strncmp(options, "ro", 2) != 0) {
                found = places[i][1];
            }
        }
    }
    if (f) {
        fclose(f);
    }
    return is_anonymous ? found : "";
}

void host_run_data_dir(struct cli *x, int argc, char **argv)
{
    static const char end[] = "/member";
    cli_begin_local(x, CLI_TEXT_ONLY);
    const char *name = getenv("ETCD_NAME");
    const char *directory =
        arena_printf(&x->flags.arena, "%s.etcd", name && *name ? name : "etcd");
    glob_t all = {0};
    /* The only directory with data is used, because the node may have had
     * another name. */
    bool has_data = glob("*.etcd/member", 0, NULL, &all) == 0;
    if (has_data && all.gl_pathc == 1) {
        directory = arena_printf(
            &x->flags.arena, "%.*s",
            (int)(strlen(all.gl_pathv[0]) - sizeof end + 1), all.gl_pathv[0]);
    }
    globfree(&all);
    const char *member = arena_printf(&x->flags.arena, "%s%s", directory, end);
    const char *others = host_volume_of_others();
    if (pflag_bool(&x->flags, "other-volume") ||
        (*others && access(member, F_OK) != 0)) {
        directory = others;
    }
    puts(directory);
}
