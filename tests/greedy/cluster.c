/* Lists the members. In a cluster, it also chooses each episode's leader and
 * slow disks. */
#include <stdio.h>
#include <stdlib.h>

#include "greedy.h"

struct node nodes[NODES_MAX];
size_t node_count;
static const char *delay_directory;

bool cluster_parse(char *urls, char *process_ids, const char *directory)
{
    delay_directory = directory;
    for (char *url; (url = strsep(&urls, ",")); node_count++) {
        const char *process_id = strsep(&process_ids, ",");
        if (node_count == NODES_MAX || !process_id ||
            url_parse(url, &nodes[node_count].url) != 0) {
            return false;
        }
        nodes[node_count].process_id = process_id;
    }
    return true;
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
    uint64_t ids[NODES_MAX], leader = 0;
    for (size_t i = 0; i < node_count; i++) {
        struct slice status =
            user_ask(&nodes[i].root, MAINTENANCE "Status", &b);
        ids[i] = field_of(field_of(status, STATUS_RESPONSE_HEADER).bytes,
                          RESPONSE_HEADER_MEMBER_ID)
                     .value;
        leader = field_of(status, STATUS_RESPONSE_LEADER).value;
    }
    for (size_t i = 0; i < node_count; i++) {
        if (ids[i] == leader) {
            proto_add_u64(&b, MOVE_LEADER_REQUEST_TARGET_ID, ids[to]);
            user_ask(&nodes[i].root, MAINTENANCE "MoveLeader", &b);
        }
    }
}

void cluster_disturb(uint64_t seed)
{
    if (node_count == 1) {
        return;
    }
    struct rng r = {seed * 3 + 1};
    size_t leader = rng_below(&r, node_count);
    cluster_move_leader(leader);
    printf("    m%zu is the leader; a sync takes", leader + 1);
    for (size_t i = 0; i < node_count; i++) {
        uint64_t delay_ms = i == QUIET_NODE ? 0 : PICK(&r, 0, 0, 20, 200, 1000);
        cluster_delay_disk(i, delay_ms);
        printf(" %lu", delay_ms);
    }
    printf(" ms longer\n");
}

void cluster_restore(void)
{
    for (size_t i = 0; node_count > 1 && i < node_count; i++) {
        cluster_delay_disk(i, 0);
    }
}
