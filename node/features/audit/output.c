/* Writes lines to a file, standard output or syslog. */
#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "internal.h"

enum { HEAD_SIZE = 100 };

/* ---- syslog: a datagram for each line, so that a failure is noticed ---- */

static int syslog_connect(void)
{
    struct sockaddr_un to = {.sun_family = AF_UNIX, .sun_path = "/dev/log"};
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd >= 0 && connect(fd, (struct sockaddr *)&to, sizeof to) != 0) {
        int number = errno;
        close(fd);
        errno = number;
        fd = -1;
    }
    return fd;
}

static void syslog_send_line(struct audit_output *o, struct slice line)
{
    char head[HEAD_SIZE], day[32];
    time_t now = clock_unix_s();
    struct tm tm;
    localtime_r(&now, &tm);
    strftime(day, sizeof day, "%b %e %H:%M:%S", &tm);
    int size = snprintf(head, sizeof head,
                        "<%d>%s cofre[%d]: ", LOG_AUTHPRIV | LOG_INFO, day,
                        (int)getpid());
    struct iovec parts[2] = {
        {head, (size_t)size},
        /* Without the newline. */
        {(void *)(uintptr_t)line.data, line.size - 1},
    };
    const struct msghdr message = {.msg_iov = parts, .msg_iovlen = 2};
    errno = 0;
    if (sendmsg(o->fd, &message, MSG_NOSIGNAL) < 0 && errno == ENOBUFS) {
        errno = EAGAIN;
    }
}

static size_t syslog_write(struct audit_output *o, struct slice lines)
{
    size_t done = 0;
    while (done < lines.size) {
        struct slice line = slice_from(lines, done);
        const uint8_t *end = memchr(line.data, '\n', line.size);
        line.size = (size_t)(end + 1 - line.data);
        o->fd = o->fd < 0 ? syslog_connect() : o->fd;
        if (o->fd < 0) {
            break;
        }
        syslog_send_line(o, line);
        if (errno == EAGAIN) {
            break;
        }
        if (errno) { /* syslog may have been restarted: connect again */
            int number = errno;
            close(o->fd);
            o->fd = -1;
            errno = number;
            break;
        }
        done += line.size;
    }
    return done;
}

/* ---- standard output ---- */

/* The reader of a pipe may be slow. Writing no more than poll() allows never
 * blocks, so the thread can always be stopped. */
static size_t write_stdout(const struct audit_output *o, struct slice lines)
{
    struct stat st;
    bool is_file = fstat(o->fd, &st) == 0 && S_ISREG(st.st_mode);
    size_t done = 0;
    while (done < lines.size) {
        struct pollfd p = {.fd = o->fd, .events = POLLOUT};
        size_t size = lines.size - done;
        if (!is_file) {
            size = size < PIPE_BUF ? size : PIPE_BUF;
            if (poll(&p, 1, 0) == 0) {
                errno = EAGAIN;
                break;
            }
        }
        ssize_t n = write(o->fd, lines.data + done, size);
        if (n < 0 && errno != EINTR) {
            break;
        }
        done += n > 0 ? (size_t)n : 0;
    }
    return done;
}

/* ---- interface ---- */

/* Also accepts the spellings that other servers use. */
static bool is_stdout(const char *place)
{
    return strcmp(place, "stdout") == 0 || strcmp(place, "-") == 0 ||
           strcmp(place, "/dev/stdout") == 0;
}

int audit_output_open(struct audit_output *o, const char *place,
                      const struct logfile_rules *rules)
{
    *o = (struct audit_output){.fd = -1};
    if (is_stdout(place)) {
        o->fd = STDOUT_FILENO;
        return 0;
    }
    if (strcmp(place, "syslog") == 0) {
        o->is_syslog = true;
        o->fd = syslog_connect();
        return o->fd < 0 ? errno : 0;
    }
    o->file = logfile_new(place, rules);
    return logfile_open(o->file);
}

size_t audit_output_write(struct audit_output *o, struct slice lines)
{
    return o->file        ? logfile_write(o->file, lines)
           : o->is_syslog ? syslog_write(o, lines)
                          : write_stdout(o, lines);
}

void audit_output_close(struct audit_output *o)
{
    logfile_free(o->file);
    if (o->is_syslog && o->fd >= 0) {
        close(o->fd);
    }
}
