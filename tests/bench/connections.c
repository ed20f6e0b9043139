/*
 * Opens TLS connections, and waits on each for the server's HTTP/2 preface:
 *   connections HOST:PORT PID KIND COUNT LABEL [RATE]
 * KIND:
 *   full      each makes a full handshake
 *   resumed   each resumes the session of the previous one
 * THREADS threads open them, at RATE per second in all.
 */
#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/program.h"
#include "meter.h"

enum { THREADS = 8, ANSWER_BYTES = 256 };

static struct {
    struct sockaddr_in server;
    SSL_CTX *ctx;
    bool resumes;
    uint64_t count;
    uint64_t interval_ns; /* time between two connections; 0: no delay */
    uint64_t begin_ns;
    pthread_mutex_t mutex; /* protects the fields below */
    uint64_t started;
    struct meter *meter;
} run = {.mutex = PTHREAD_MUTEX_INITIALIZER};

static uint64_t now_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

static SSL *greet(SSL_SESSION *session)
{
    static const char hello[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0"
                                "\0\0";
    char answer[ANSWER_BYTES];
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (connect(fd, (struct sockaddr *)&run.server, sizeof run.server) != 0) {
        bench_fail("connect: %m");
    }
    SSL *ssl = SSL_new(run.ctx);
    SSL_set_fd(ssl, fd);
    if (session) {
        SSL_set_session(ssl, session);
    }
    if (SSL_connect(ssl) != 1 ||
        SSL_write(ssl, hello, sizeof hello - 1) != sizeof hello - 1) {
        bench_fail("no TLS: %s", ERR_reason_error_string(ERR_peek_error()));
    }
    int size = SSL_read(ssl, answer, sizeof answer);
    if (size < 9 || answer[3] != 4) {
        bench_fail("no SETTINGS came");
    }
    if (session && !SSL_session_reused(ssl)) {
        bench_fail("the session was not resumed");
    }
    return ssl;
}

static void part(SSL *ssl)
{
    int fd = SSL_get_fd(ssl);
    SSL_shutdown(ssl);
    SSL_free(ssl);
    close(fd);
}

/* Waits until the next connection is due. False: all were started. */
static bool next(void)
{
    pthread_mutex_lock(&run.mutex);
    uint64_t number = run.started++;
    pthread_mutex_unlock(&run.mutex);
    uint64_t due_ns = run.begin_ns + number * run.interval_ns;
    if (number < run.count && run.interval_ns) {
        struct timespec due = {.tv_sec = (time_t)(due_ns / 1000000000u),
                               .tv_nsec = (long)(due_ns % 1000000000u)};
        clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &due, NULL);
    }
    return number < run.count;
}

static void *connect_all(void *ctx)
{
    SSL_SESSION *session = ctx;
    while (next()) {
        uint64_t start_ns = now_ns();
        SSL *ssl = greet(session);
        uint64_t took_ns = now_ns() - start_ns;
        pthread_mutex_lock(&run.mutex);
        meter_add(run.meter, took_ns);
        pthread_mutex_unlock(&run.mutex);
        if (run.resumes) {
            /* A session ticket is used only once. */
            SSL_SESSION_free(session);
            session = SSL_get1_session(ssl);
        }
        part(ssl);
    }
    SSL_SESSION_free(session);
    return NULL;
}

static void connect_from_threads(void)
{
    pthread_t threads[THREADS];
    SSL_SESSION *sessions[THREADS] = {0};
    for (int i = 0; run.resumes && i < THREADS; i++) {
        SSL *ssl = greet(NULL);
        sessions[i] = SSL_get1_session(ssl);
        part(ssl);
    }
    meter_begin(run.meter);
    run.begin_ns = now_ns();
    for (int i = 0; i < THREADS; i++) {
        pthread_create(&threads[i], NULL, connect_all, sessions[i]);
    }
    for (int i = 0; i < THREADS; i++) {
        pthread_join(threads[i], NULL);
    }
}

int main(int argc, char **argv)
{
    if (argc < 6) {
        fputs("usage: connections HOST:PORT PID KIND COUNT LABEL [RATE]\n",
              stderr);
        return 2;
    }
    static const unsigned char h2[] = "\x02h2";
    struct loop *loop;
    struct url url = bench_url(argv[1]);
    int pid = (int)bench_number(argv[2], 1);
    signal(SIGPIPE, SIG_IGN);
    program_setup(); /* the machine's openssl.cnf may ask for a slow curve */
    run.server = (struct sockaddr_in){.sin_family = AF_INET,
                                      .sin_port = htons(url.address.port)};
    if (inet_pton(AF_INET, url.address.host, &run.server.sin_addr) != 1) {
        bench_fail("%s is no address", url.address.host);
    }
    run.resumes = strcmp(argv[3], "resumed") == 0;
    run.count = bench_number(argv[4], 1);
    run.interval_ns = argc > 6 ? 1000000000u / bench_number(argv[6], 1) : 0;
    run.ctx = SSL_CTX_new(TLS_client_method());
    SSL_CTX_set_alpn_protos(run.ctx, h2, sizeof h2 - 1);
    loop_new(&loop);
    run.meter = meter_new(loop, pid);
    connect_from_threads();
    meter_end(run.meter, argv[5], 1);
    return 0;
}
