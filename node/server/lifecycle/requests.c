/* The operator's requests and their responses, as files in the data directory.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/log.h"
#include "executor.h"
#include "server/survey/survey.h"

enum { REQUEST_BYTES_MAX = 32 << 10 };

static _Atomic(struct waker *) request_waker;

static void requests_on_signal(int number)
{
    int saved = errno;
    struct waker *w = request_waker;
    if (w) {
        waker_wake(w);
    }
    errno = saved;
}

void node_requests_listen(struct waker *w)
{
    request_waker = w;
    sigaction(SIGURG,
              &(struct sigaction){.sa_handler = requests_on_signal,
                                  .sa_flags = SA_RESTART},
              NULL);
}

bool node_request_take(const struct node *n, struct member_request *ret)
{
    char *path = mem_printf("%s/" MEMBER_REQUEST_FILE, n->config->data_dir);
    struct buf json = BUF_INIT(REQUEST_BYTES_MAX);
    /* A command that has given up deletes the file itself. */
    bool is_taken = file_read(path, &json) == 0 &&
                    member_request_decode(buf_slice(&json), ret) == 0 &&
                    (n->observer || ret->kind == MEMBER_JOIN) &&
                    unlink(path) == 0;
    buf_release(&json);
    free(path);
    return is_taken;
}

void node_request_respond(const struct node *n, const struct member_request *rq,
                          bool is_granted, struct slice text)
{
    char *path = mem_printf("%s/" MEMBER_RESPONSE_FILE, n->config->data_dir);
    struct buf content = BUF_INIT(SIZE_MAX);
    buf_printf(&content, "%" PRIx64 " %d\n", rq->id, !is_granted);
    buf_append_slice(&content, text);
    int number = file_put(path, buf_slice(&content));
    if (number) {
        log_warn("cannot write the response to a command",
                 LOG_STR("path", path), LOG_STR("error", strerror(number)),
                 LOG_SLICE("response", text));
    }
    buf_release(&content);
    free(path);
}

void node_request_await_exit(const struct node *n)
{
    enum { TRIES = 200, PAUSE_US = 10000 };
    /* A command locks the directory until it exits. */
    int fd = open(n->config->data_dir, O_RDONLY | O_CLOEXEC);
    for (int i = 0;
         i < TRIES && flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
         i++) {
        usleep(PAUSE_US);
    }
    close(fd);
}

char *node_describe_copy_age(struct node *n)
{
    struct arena arena;
    arena_init(&arena);
    const Pbf__Lag *lag = node_survey_view(n, 0, &arena)->own->lag;
    int64_t age_s = lag && lag->ms >= 0 ? (lag->ms + 999) / 1000 : -1;
    arena_release(&arena);
    if (age_s < 0) {
        return mem_strdup("This standby does not know when it was last up to "
                          "date. It may lack any write.");
    }
    char stamp[32];
    struct tm t;
    time_t at = clock_unix_s() - age_s;
    strftime(stamp, sizeof stamp, "%Y-%m-%d %H:%M:%S UTC", gmtime_r(&at, &t));
    return mem_printf("This standby's copy is %" PRId64
                      " s old: it has all writes up to %s.",
                      age_s, stamp);
}
