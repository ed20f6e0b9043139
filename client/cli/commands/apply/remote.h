/*
 * One ssh session with a host, in which deploy/production/agent.sh serves
 * requests. A session that fails stays closed, because it has lost its lock.
 */
#ifndef CLIENT_CLI_APPLY_REMOTE_H
#define CLIENT_CLI_APPLY_REMOTE_H

#include <sys/types.h>

#include "base/buf.h"

enum { REMOTE_LOST = -1 }; /* instead of an exit status */

struct remote {
    pid_t ssh; /* 0: closed */
    int fd, error_fd;
    struct buf input; /* received, and not parsed yet */
    /* Of the last request, or the reason why the session has ended. */
    struct buf output;
};

/* Starts a program with these standard streams. 0 or an errno. */
int remote_spawn(const char *const *argv, int in_fd, int out_fd, int error_fd,
                 pid_t *ret_pid);

/* Except for remote_send(), these return an exit status or REMOTE_LOST. `user`
 * may be "". A request has only words without white space. */
int remote_open(struct remote *r, const char *user, const char *host);
void remote_send(struct remote *r, const char *request);
int remote_receive(struct remote *r, int timeout_s);
int remote_run(struct remote *r, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Writes a file in the session's temporary directory. */
int remote_put(struct remote *r, const char *name, struct slice bytes);
/* r->output without its last line break. */
const char *remote_text(struct remote *r);
void remote_close(struct remote *r);

#endif
