#include "apart.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "backup/scratch.h"
#include "base/file.h"
#include "cli/cli.h"

bool apart_run(void (*work)(const char *directory, void *result),
               const char *directory, void *result, size_t size)
{
    int ends[2];
    if (pipe(ends) != 0) {
        cli_exit(CLI_EXIT_ERROR, "%s", strerror(errno));
    }
    fflush(stdout);
    pid_t child = fork();
    if (child == 0) {
        scratch_free_signals();
        work(directory, result);
        fflush(stdout);
        _exit(file_write(ends[1], slice_of(result, size)) == 0 ? 0 : 1);
    }
    scratch_child(child);
    close(ends[1]);
    size_t got = 0;
    for (ssize_t n; got < size && (n = read(ends[0], (char *)result + got,
                                            size - got)) > 0;) {
        got += (size_t)n;
    }
    close(ends[0]);
    waitpid(child, NULL, 0);
    scratch_child(0);
    return got == size;
}
