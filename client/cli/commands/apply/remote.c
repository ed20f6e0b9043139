#include "remote.h"

#include <errno.h>
#include <poll.h>
#include <production/agent.h>
#include <signal.h>
#include <spawn.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/file.h"
#include "base/mem.h"

enum {
    OUTPUT_BYTES_MAX = 64 << 20,
    READ_BYTES = 64 << 10,
    LOGIN_S = 300, /* ssh may ask for a password */
    REQUEST_S = 540,
};

int remote_spawn(const char *const *argv, int in_fd, int out_fd, int error_fd,
                 pid_t *ret_pid)
{
    const int fds[] = {in_fd, out_fd, error_fd};
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t none;
    char *const *arguments;
    memcpy(&arguments, &argv, sizeof arguments); /* they are not changed */
    sigemptyset(&none);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
    posix_spawn_file_actions_init(&actions);
    for (int i = 0; i < 3; i++) {
        posix_spawn_file_actions_adddup2(&actions, fds[i], i);
    }
    int number = posix_spawnp(ret_pid, argv[0], &actions, &attributes,
                              arguments, environ);
    posix_spawn_file_actions_destroy(&actions);
    posix_spawnattr_destroy(&attributes);
    return number;
}

/* Replaces the output by the errors of ssh, or else by `reason`. */
static int remote_lose(struct remote *r, const char *reason)
{
    kill(r->ssh, SIGTERM);
    waitpid(r->ssh, NULL, 0);
    r->ssh = 0;
    r->output.size = 0;
    lseek(r->error_fd, 0, SEEK_SET);
    file_read_rest(r->error_fd, &r->output);
    buf_append_str(&r->output, r->output.size ? "" : reason);
    close(r->fd);
    close(r->error_fd);
    return REMOTE_LOST;
}

/* A failure shows when the response is read. */
static void remote_write(struct remote *r, struct slice bytes)
{
    for (size_t at = 0; r->ssh && at < bytes.size;) {
        ssize_t size =
            send(r->fd, bytes.data + at, bytes.size - at, MSG_NOSIGNAL);
        if (size < 0 && errno != EINTR) {
            return;
        }
        at += size > 0 ? (size_t)size : 0;
    }
}

void remote_send(struct remote *r, const char *request)
{
    remote_write(r, slice_str(request));
    remote_write(r, slice_str("\n"));
}

/* Other lines come from the scripts of the user's shell. False: the response
 * has not ended. */
static bool remote_parse(struct remote *r, int *ret_status)
{
    size_t at = 0;
    bool has_ended = false;
    for (const uint8_t *end;
         !has_ended && at < r->input.size &&
         (end = memchr(r->input.data + at, '\n', r->input.size - at));) {
        const uint8_t *line = r->input.data + at;
        size_t size = (size_t)(end - line);
        if (line[0] == '|') {
            buf_append(&r->output, line + 1, size);
        } else if (line[0] == '=' && size > 1 &&
                   strspn((const char *)line + 1, "0123456789") == size - 1) {
            *ret_status = atoi((const char *)line + 1);
            has_ended = true;
        }
        at += size + 1;
    }
    buf_consume(&r->input, at);
    return has_ended;
}

int remote_receive(struct remote *r, int timeout_s)
{
    int status = REMOTE_LOST;
    if (r->ssh == 0) {
        return REMOTE_LOST;
    }
    r->output.size = 0;
    while (!remote_parse(r, &status)) {
        uint8_t bytes[READ_BYTES];
        if (poll(&(struct pollfd){r->fd, POLLIN}, 1, timeout_s * 1000) == 0) {
            return remote_lose(r, "the host is not responding");
        }
        ssize_t size = read(r->fd, bytes, sizeof bytes);
        if (size <= 0 || buf_append(&r->input, bytes, (size_t)size) != 0) {
            return remote_lose(r, "the ssh session has ended");
        }
    }
    return status;
}

int remote_run(struct remote *r, const char *format, ...)
{
    char *request;
    va_list args;
    va_start(args, format);
    request = mem_check(vasprintf(&request, format, args) < 0 ? NULL : request);
    va_end(args);
    remote_send(r, request);
    free(request);
    return remote_receive(r, REQUEST_S);
}

int remote_put(struct remote *r, const char *name, struct slice bytes)
{
    char *request = mem_printf("put %s %zu", name, bytes.size);
    remote_send(r, request);
    remote_write(r, bytes);
    free(request);
    return remote_receive(r, REQUEST_S);
}

int remote_open(struct remote *r, const char *user, const char *host)
{
    /* Any login shell can run this. The script itself is sent on the input. */
    char *command = mem_printf(
        "sh -c 'script=$(head -c %zu); if [ $(id -u) = 0 ]; then exec sh -c "
        "\"$script\"; else exec sudo -n sh -c \"$script\"; fi'",
        strlen(production_agent_sh));
    char *target = mem_printf("%s%s%s", user, *user ? "@" : "", host);
    const char *const argv[] = {"ssh",  "-T",
                                "-o",   "ConnectTimeout=10",
                                "-o",   "ServerAliveInterval=5",
                                "-o",   "ServerAliveCountMax=3",
                                target, command,
                                NULL};
    int ends[2] = {-1, -1};
    *r = (struct remote){.error_fd = memfd_create("ssh", MFD_CLOEXEC),
                         .input = BUF_INIT(OUTPUT_BYTES_MAX),
                         .output = BUF_INIT(OUTPUT_BYTES_MAX)};
    int number =
        r->error_fd < 0 ||
                socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0
            ? errno
            : remote_spawn(argv, ends[1], ends[1], r->error_fd, &r->ssh);
    r->fd = ends[0];
    close(ends[1]);
    free(command);
    free(target);
    if (number) {
        r->ssh = 0;
        close(r->fd);
        close(r->error_fd);
        buf_printf(&r->output, "cannot run ssh: %s", strerror(number));
    }
    remote_write(r, slice_str(production_agent_sh));
    return remote_receive(r, LOGIN_S);
}

const char *remote_text(struct remote *r)
{
    while (r->output.size &&
           strchr("\r\n", r->output.data[r->output.size - 1])) {
        r->output.size--;
    }
    return buf_text(&r->output);
}

void remote_close(struct remote *r)
{
    if (r->ssh) {
        close(r->fd);
        close(r->error_fd);
        waitpid(r->ssh, NULL, 0);
    }
    buf_release(&r->input);
    buf_release(&r->output);
    r->ssh = 0;
}
