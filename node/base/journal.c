#include "base/journal.h"

#include <endian.h>
#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/log_writer.h"

static const struct sockaddr_un journal_address = {.sun_family = AF_UNIX,
                                                   .sun_path = JOURNAL_SOCKET};
/* Not connected, so that it survives a restart of the journal. */
static int journal_fd = -1;
/* After a line has timed out, the next ones do not wait. */
static atomic_bool journal_is_stalled;

/* The numbers of syslog(3), whose header conflicts with log.h. */
static int journal_priority(struct slice line)
{
    static const int priorities[] = {
        [LOG_LEVEL_DEBUG] = 7, [LOG_LEVEL_INFO] = 6,  [LOG_LEVEL_WARN] = 4,
        [LOG_LEVEL_ERROR] = 3, [LOG_LEVEL_PANIC] = 2, [LOG_LEVEL_FATAL] = 2,
    };
    return priorities[log_level_of_line(line)];
}

/* A value after its size may contain any byte, so no text of a line can become
 * a field of its own. */
static void journal_write(void *ctx, struct slice line)
{
    char head[128];
    int head_size = snprintf(
        head, sizeof head, "PRIORITY=%d\nSYSLOG_IDENTIFIER=%.64s\nMESSAGE\n",
        journal_priority(line), program_invocation_short_name);
    uint64_t size = htole64(line.size - 1); /* its line feed ends the field */
    struct iovec parts[] = {{head, (size_t)head_size},
                            {&size, sizeof size},
                            {(void *)(uintptr_t)line.data, line.size - 1},
                            {(char[]){'\n'}, 1}};
    const struct msghdr message = {.msg_name =
                                       (void *)(uintptr_t)&journal_address,
                                   .msg_namelen = sizeof journal_address,
                                   .msg_iov = parts,
                                   .msg_iovlen = sizeof parts / sizeof *parts};
    int number = errno;
    int flags = MSG_NOSIGNAL | (journal_is_stalled ? MSG_DONTWAIT : 0);
    bool is_sent = sendmsg(journal_fd, &message, flags) >= 0;
    journal_is_stalled = !is_sent && errno == EAGAIN;
    if (!is_sent) {
        log_writer_write(&(struct log_output){.fd = STDERR_FILENO}, line);
    }
    errno = number;
}

int journal_open(struct log_output *ret)
{
    /* An exiting node needs time to write the remaining lines to stderr. */
    const struct timeval patience = {.tv_usec = LOG_FLUSH_MS * 1000 / 4};
    *ret = (struct log_output){.write = journal_write};
    journal_fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (journal_fd < 0) {
        return errno;
    }
    setsockopt(journal_fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
    return access(JOURNAL_SOCKET, W_OK) == 0 ? 0 : errno;
}
