#include "reporter.h"

#include <openssl/rand.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/crc32c.h"
#include "base/mem.h"
#include "base/thread.h"
#include "metrics.h"
#include "proto/backups.pb-c.h"
#include "proto/proto.h"
#include "proto/rpc.pb-c.h"

enum {
    INTERVAL_S = 2,
    CALL_TIMEOUT_MS = 2000,
    /* The leader reserves the lock for 10 seconds. */
    LOCK_KEPT_MS = 8000,
    /* After this time, a job on another host may have more success. */
    GIVE_UP_MS = 30000,
    WAIT_CALLBACK_MS = 60000,
};

struct reporter {
    struct reporter_config config;
    Pbb__LockRequest lock;
    struct cofre *leader; /* NULL: not known */
    uint64_t leader_id;
    uint64_t granted_ms; /* the last granted request was sent at this time */
};

/* ---- reports ---- */

static int reporter_call(struct cofre *c, Pbb__ReportRequest *rq,
                         const char *error)
{
    char host[256] = "";
    gethostname(host, sizeof host - 1);
    rq->error = *error ? mem_printf("%s: %s", host, error) : mem_strdup("");
    int code = cofre_call(c, RPC_PATH(Backups, Report), &rq->base,
                          &pbb__report_response__descriptor, NULL);
    free(rq->error);
    return code;
}

void reporter_send(struct cofre *c, int64_t revision, const char *error,
                   bool is_repeated)
{
    Pbb__ReportRequest rq = PBB__REPORT_REQUEST__INIT;
    rq.stored_revision = revision;
    rq.works = revision > 0;
    rq.is_repeated = is_repeated;
    cofre_set_failed(c, NULL, NULL);
    cofre_set_call_timeout(c, CALL_TIMEOUT_MS);
    reporter_call(c, &rq, error);
}

/* ---- the lock ---- */

static void reporter_find_leader(struct reporter *r, uint64_t id)
{
    Pb__MemberListRequest rq = PB__MEMBER_LIST_REQUEST__INIT;
    struct cofre_reply *reply = NULL;
    if (cofre_call(r->config.client, RPC_PATH(Cluster, MemberList), &rq.base,
                   &pb__member_list_response__descriptor, &reply) != COFRE_OK) {
        return;
    }
    const Pb__MemberListResponse *list =
        (const void *)cofre_reply_message(reply);
    struct buf urls = BUF_INIT(SIZE_MAX);
    for (size_t i = 0; i < list->n_members; i++) {
        const Pb__Member *m = list->members[i];
        for (size_t k = 0; m->id == id && k < m->n_clienturls; k++) {
            buf_printf(&urls, "%s%s", k ? "," : "", m->clienturls[k]);
        }
    }
    r->leader =
        urls.size ? r->config.open(r->config.ctx, buf_text(&urls)) : NULL;
    if (r->leader) {
        cofre_set_failed(r->leader, NULL, NULL);
        cofre_set_call_timeout(r->leader, CALL_TIMEOUT_MS);
    }
    buf_release(&urls);
    cofre_reply_free(reply);
}

enum reporter_verdict {
    LOCK_NO_CLUSTER, /* the job's own endpoints have failed, or have no leader
                      */
    LOCK_UNKNOWN,
    LOCK_DENIED,
    LOCK_GRANTED,
};

/* Appends to `why` unless the lock is granted. */
static enum reporter_verdict
reporter_ask_leader(struct reporter *r, struct cofre *leader, struct buf *why)
{
    struct cofre_reply *reply = NULL;
    int code = cofre_call(leader, RPC_PATH(Backups, Lock), &r->lock.base,
                          &pbb__lock_response__descriptor, &reply);
    const Pbb__LockResponse *response =
        code ? NULL : (const void *)cofre_reply_message(reply);
    enum reporter_verdict verdict = LOCK_UNKNOWN;
    /* Without the RPC, two jobs at a time do less harm than none. */
    if (code == COFRE_UNIMPLEMENTED) {
        verdict = LOCK_GRANTED;
    } else if (code) {
        buf_append_str(why, cofre_error_text(leader));
    } else if (!response->is_leader) {
        buf_append_str(why, "another member than the leader has responded");
    } else if (response->is_granted) {
        verdict = LOCK_GRANTED;
    } else {
        verdict = LOCK_DENIED;
        buf_append_str(why, "another job may hold it");
    }
    cofre_reply_free(reply);
    return verdict;
}

/* It begins at the job's own endpoints, so a job whose node is down loses the
 * lock. The leader's own job needs no advertised URL, which may be that of a
 * load balancer, so one job can always get the lock. */
static enum reporter_verdict reporter_lock(struct reporter *r, struct buf *why)
{
    struct cofre *own = r->config.client;
    struct cofre_status status = {0};
    uint64_t sent_ms = clock_rough_ms();
    buf_reset(why, why->max);
    int code = cofre_status(own, &status);
    if (code != COFRE_OK || status.leader == 0) {
        buf_append_str(why, code ? cofre_error_text(own)
                                 : "the cluster has no leader");
        return LOCK_NO_CLUSTER;
    }
    bool is_own = status.leader == status.member_id;
    if (status.leader != r->leader_id) {
        cofre_close(r->leader);
        r->leader = NULL;
    }
    if (!is_own && r->leader == NULL) {
        r->leader_id = status.leader;
        reporter_find_leader(r, status.leader);
    }
    if (!is_own && r->leader == NULL) {
        buf_append_str(why, "the leader's URL is not known");
        return LOCK_UNKNOWN;
    }
    enum reporter_verdict verdict =
        reporter_ask_leader(r, is_own ? own : r->leader, why);
    if (verdict == LOCK_UNKNOWN) {
        r->leader_id = 0; /* a new connection may reach another member */
    }
    r->granted_ms = verdict == LOCK_GRANTED ? sent_ms : r->granted_ms;
    return verdict;
}

static void reporter_await_lock(struct reporter *r)
{
    struct buf why = BUF_INIT(SIZE_MAX);
    enum reporter_verdict verdict, printed = LOCK_GRANTED;
    for (uint64_t due_ms = 0;
         (verdict = reporter_lock(r, &why)) != LOCK_GRANTED; sleep(1)) {
        backup_health_set_waiting(verdict != LOCK_NO_CLUSTER);
        if (verdict != printed) {
            printf("Waiting for the lock: %s\n", buf_text(&why));
            fflush(stdout);
        }
        printed = verdict;
        if (clock_rough_ms() >= due_ms) {
            r->config.on_wait(r->config.wait_ctx);
            due_ms = clock_rough_ms() + WAIT_CALLBACK_MS;
        }
    }
    puts("This job has the lock");
    fflush(stdout);
    r->lock.holds = true;
    backup_health_set_waiting(false);
    buf_release(&why);
}

/* Returns why the job must end; NULL: it still has the lock. */
static const char *reporter_keep_lock(struct reporter *r,
                                      const struct backup_news *news,
                                      struct buf *why)
{
    if (news->failing_ms >= GIVE_UP_MS && !news->is_saving) {
        return "backups keep failing";
    }
    enum reporter_verdict verdict = reporter_lock(r, why);
    return verdict == LOCK_DENIED ? "another job has it"
           : clock_rough_ms() - r->granted_ms >= LOCK_KEPT_MS ? buf_text(why)
                                                              : NULL;
}

/* ---- the thread ---- */

static void *reporter_run(void *ctx)
{
    struct reporter *r = ctx;
    struct buf why = BUF_INIT(SIZE_MAX);
    const char *end = NULL;
    for (uint64_t reported_count = 0; end == NULL;) {
        struct backup_news news;
        Pbb__ReportRequest rq = PBB__REPORT_REQUEST__INIT;
        sleep(INTERVAL_S);
        backup_health_read(&news);
        rq.stored_revision =
            news.stored_count > reported_count ? news.stored_revision : 0;
        rq.works = news.works;
        /* No other job works while this one has the lock. */
        rq.is_repeated = !r->lock.holds;
        if (reporter_call(r->config.client, &rq, news.error) == COFRE_OK) {
            reported_count = news.stored_count;
        }
        end = r->lock.holds ? reporter_keep_lock(r, &news, &why) : NULL;
    }
    fprintf(stderr, "Exiting without the lock: %s\n", end);
    buf_release(&why);
    kill(getpid(), SIGTERM);
    return NULL;
}

int reporter_start(const struct reporter_config *config)
{
    static struct reporter r;
    pthread_t thread;
    r.config = *config;
    cofre_set_failed(config->client, NULL, NULL);
    cofre_set_call_timeout(config->client, CALL_TIMEOUT_MS);
    if (config->locked_destination) {
        pbb__lock_request__init(&r.lock);
        r.lock.destination = crc32c(0, config->locked_destination,
                                    strlen(config->locked_destination));
        if (RAND_bytes((uint8_t *)&r.lock.job, sizeof r.lock.job) != 1) {
            abort();
        }
        reporter_await_lock(&r);
    }
    return thread_start(&thread, "reporter", reporter_run, &r);
}
