/* Lists the members. In a cluster, it also chooses each episode's leader, slow
 * disks and faults. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "greedy.h"

enum { CATCH_UP_POLL_US = 20000 };

struct node nodes[NODES_MAX];
size_t node_count;
static const char *delay_directory;
static struct rng fault_rng;
static uint64_t spare_delay_ms; /* A hung disk recovers to this delay. */
static struct buf spare_update = BUF_INIT(SIZE_MAX);

bool cluster_parse(char *urls, char *process_ids, const char *directory)
{
    delay_directory = directory;
    for (char *url; (url = strsep(&urls, ",")); node_count++) {
        const char *process_id = strsep(&process_ids, ",");
        if (node_count == NODES_MAX || !process_id ||
            url_parse(url, &nodes[node_count].url) != 0) {
            return false;
        }
        nodes[node_count].process_id = (pid_t)strtol(process_id, NULL, 10);
    }
    return node_count == 1 || node_count == NODES_MAX;
}

static uint64_t cluster_status(size_t node, uint32_t field)
{
    struct buf b = BUF_INIT(0);
    return field_of(user_ask(&nodes[node].root, MAINTENANCE "Status", &b),
                    field)
        .value;
}

/* Prepares a membership change that sets a member's peer URL to its current
 * value. */
static void cluster_prepare_update(uint64_t id)
{
    struct buf b = BUF_INIT(0);
    struct slice list = user_ask(&root, CLUSTER "MemberList", &b);
    for (struct proto_field f; proto_next(&list, &f) > 0;) {
        if (f.number == MEMBER_LIST_RESPONSE_MEMBERS &&
            field_of(f.bytes, MEMBER_ID).value == id) {
            proto_add_u64(&spare_update, MEMBER_UPDATE_REQUEST_ID, id);
            proto_add_bytes(&spare_update, MEMBER_UPDATE_REQUEST_PEER_URLS,
                            field_of(f.bytes, MEMBER_PEER_URLS).bytes);
        }
    }
}

void cluster_log_in(struct loop *l)
{
    user_log_in(&root, l, 0, "root");
    for (size_t i = 0; i < node_count; i++) {
        struct buf b = BUF_INIT(0);
        user_log_in(&nodes[i].root, l, i, "root");
        struct slice status =
            user_ask(&nodes[i].root, MAINTENANCE "Status", &b);
        nodes[i].id = field_of(field_of(status, STATUS_RESPONSE_HEADER).bytes,
                               RESPONSE_HEADER_MEMBER_ID)
                          .value;
    }
    if (node_count > 1) {
        cluster_prepare_update(nodes[SPARE_NODE].id);
    }
}

static void cluster_delay_disk(size_t node, uint64_t delay_ms)
{
    struct buf path = BUF_INIT(SIZE_MAX);
    buf_printf(&path, "%s/m%zu.delay", delay_directory, node + 1);
    FILE *f = fopen(buf_text(&path), "we");
    if (!f || fprintf(f, "%lu\n", delay_ms) < 0 || fclose(f) != 0) {
        greedy_fail("cannot write %s", buf_text(&path));
    }
    buf_release(&path);
}

static void cluster_move_leader(size_t to)
{
    struct buf b = BUF_INIT(SIZE_MAX);
    uint64_t leader = cluster_status(QUIET_NODE, STATUS_RESPONSE_LEADER);
    for (size_t i = 0; i < node_count; i++) {
        if (nodes[i].id == leader) {
            proto_add_u64(&b, MOVE_LEADER_REQUEST_TARGET_ID, nodes[to].id);
            user_ask(&nodes[i].root, MAINTENANCE "MoveLeader", &b);
        }
    }
}

/* ---- faults ---- */

static void cluster_ignore_response(void *ctx, struct slice message)
{
}

/* A change may be rejected, or wait for a disk that hangs. */
static void cluster_on_update_end(void *ctx, enum grpc_code code,
                                  const char *why)
{
    printf("    the membership change ends with %s\n", grpc_code_name(code));
}

static void cluster_change_membership(void)
{
    static const struct grpc_client_handler handler = {cluster_ignore_response,
                                                       cluster_on_update_end};
    const char *metadata[] = {"token", root.token, NULL};
    struct grpc_client_call *c =
        grpc_client_start(root.channel, CLUSTER "MemberUpdate", metadata,
                          DEADLINE_MS, &handler, NULL);
    grpc_client_send_bytes(c, buf_slice(&spare_update));
    grpc_client_half_close(c);
}

void cluster_resume(void)
{
    if (node_count > 1) {
        kill(nodes[SPARE_NODE].process_id, SIGCONT);
    }
}

void cluster_risk_fault(uint64_t odds)
{
    if (node_count == 1 || rng_below(&fault_rng, odds) != 0) {
        return;
    }
    enum { HANG, STOP, RECOVER, CHANGE, FAULTS };
    switch (rng_below(&fault_rng, FAULTS)) {
    case HANG:
        printf("    the disk of m%d hangs\n", SPARE_NODE + 1);
        cluster_delay_disk(SPARE_NODE, DEADLINE_MS);
        break;
    case STOP:
        /* The quiet tenant's writes would be lost with a stopped leader, and a
         * leader with a slow disk may be about to hand over. */
        if (cluster_status(QUIET_NODE, STATUS_RESPONSE_LEADER) ==
            nodes[QUIET_NODE].id) {
            printf("    m%d stops\n", SPARE_NODE + 1);
            kill(nodes[SPARE_NODE].process_id, SIGSTOP);
        }
        break;
    case RECOVER:
        printf("    m%d recovers\n", SPARE_NODE + 1);
        cluster_delay_disk(SPARE_NODE, spare_delay_ms);
        cluster_resume();
        break;
    default:
        printf("    the membership changes\n");
        cluster_change_membership();
    }
}

/* ---- episodes ---- */

void cluster_disturb(uint64_t seed)
{
    if (node_count == 1) {
        return;
    }
    fault_rng = (struct rng){seed * 3 + 1};
    size_t leader = rng_below(&fault_rng, node_count);
    cluster_move_leader(leader);
    printf("    m%zu is the leader; a sync takes", leader + 1);
    for (size_t i = 0; i < node_count; i++) {
        uint64_t delay_ms =
            i == QUIET_NODE ? 0 : PICK(&fault_rng, 0, 0, 20, 200, 1000);
        cluster_delay_disk(i, delay_ms);
        spare_delay_ms = i == SPARE_NODE ? delay_ms : spare_delay_ms;
        printf(" %lu", delay_ms);
    }
    printf(" ms longer\n");
    cluster_risk_fault(1);
}

void cluster_restore(void)
{
    if (node_count == 1) {
        return;
    }
    for (size_t i = 0; i < node_count; i++) {
        cluster_delay_disk(i, 0);
    }
    cluster_resume();
    uint64_t index = cluster_status(QUIET_NODE, STATUS_RESPONSE_RAFT_INDEX);
    uint64_t end_ms = loop_clock_ms(root.loop) + DEADLINE_MS;
    for (size_t i = 0; i < node_count; i++) {
        while (cluster_status(i, STATUS_RESPONSE_RAFT_APPLIED_INDEX) < index) {
            if (loop_clock_ms(root.loop) > end_ms) {
                greedy_fail("m%zu does not catch up", i + 1);
            }
            usleep(CATCH_UP_POLL_US);
        }
    }
}
