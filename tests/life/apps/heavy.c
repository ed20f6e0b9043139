/* A careless tenant, who sends bursts of large requests and is slow to read the
 * responses. It may be rejected, but the other applications must not notice. */
#include "apps.h"

enum { BURST_MAX = 32, STALL_MS_MAX = 8 * SECOND };

static void heavy_send_put(struct stream *s)
{
    const char *key =
        arena_printf(&app->arena, "heavy/%" PRIu64, life_pick(KEY_COUNT));
    SEND(s, pb__put_request, true, .key = TEXT(key), .prev_kv = true,
         .value = keys_new_value(life_pick(workload.value_bytes_max)));
}

/* Sends puts if `list` is NULL. */
static void heavy_burst(const Pb__RangeRequest *list)
{
    const char *path = list ? RPC_PATH(KV, Range) : RPC_PATH(KV, Put);
    struct stream *all[BURST_MAX] = {client_open(path)};
    size_t count = all[0] ? 1 + life_pick(BURST_MAX) : 0;
    for (size_t i = 0; i < count; i++) {
        all[i] = i ? stream_open(all[0]->process->host, path) : all[0];
        stream_pause(all[i], true);
        if (list) {
            stream_send(all[i], &list->base, true);
        } else {
            heavy_send_put(all[i]);
        }
    }
    app_sleep(life_pick(life_chance(20) ? 10 : STALL_MS_MAX));
    uint64_t until_ms = world.now_ms + (life_chance(30) ? 0 : CALL_MS);
    for (size_t i = 0; i < count; i++) {
        stream_pause(all[i], false);
        const Pb__RangeResponse *r =
            list ? RECEIVE(all[i], pb__range_response, until_ms) : NULL;
        if (r) {
            keys_check_range(list, r, r->header->revision);
        }
        if (r || (!list && RECEIVE(all[i], pb__put_response, until_ms))) {
            stream_close(all[i]);
        } else {
            client_give_up(all[i], all[i]->opened_ms, PROTO_COMPACTED_TEXT);
        }
        arena_reset(&app->arena);
    }
}

static void heavy_step(void *state)
{
    Pb__RangeRequest *list = MESSAGE(pb__range_request, .key = TEXT("heavy/"),
                                     .range_end = TEXT("heavy0"));
    uint64_t choice = life_pick(10);
    if (choice < 4) {
        heavy_burst(NULL);
    } else if (choice < 7) {
        list->sort_order = life_chance(70) ? 0 : 1 + (int)life_pick(2);
        list->sort_target = list->sort_order ? (int)life_pick(5) : 0;
        heavy_burst(list);
    } else if (choice < 9) {
        lists_stream(list, life_pick(STALL_MS_MAX));
    } else {
        CALL(KV, DeleteRange, pb__delete_range, .key = list->key,
             .range_end = list->range_end, .prev_kv = life_chance(50));
    }
}

void heavy_begin(void)
{
    if (life_chance(15) || world.memory_bytes == LARGE_MEMORY_BYTES) {
        app_start("heavy", "heavy", 8 * SECOND, heavy_step, NULL)->is_heavy =
            true;
        watchers_start("heavy", "heavy/", "heavy0")->is_heavy = true;
    }
}
