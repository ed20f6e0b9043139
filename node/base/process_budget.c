/* The memory budget of this process, and the metrics of overload control. */
#include "process_budget.h"

#include <inttypes.h>

#include "base/admission/fair_queue.h"
#include "base/admission/memory.h"
#include "clock.h"
#include "heap.h"
#include "log.h"
#include "machine.h"
#include "metric.h"

static const char *const memory_names[MEMORY_HTTP_OUTPUT] = {
    [MEMORY_CONNECTIONS] = "connections",
    [MEMORY_INPUT] = "input",
    [MEMORY_WAITING] = "waiting",
    [MEMORY_CALLS] = "calls",
    [MEMORY_WATCHES] = "watches",
    [MEMORY_READS] = "reads",
    [MEMORY_OUTPUT] = "output",
    [MEMORY_SHARED_OUTPUT] = "shared_output",
    [MEMORY_STORE] = "store",
};

static const char *const queue_names[QUEUE_KINDS] = {
    [QUEUE_READ] = "read",
    [QUEUE_MEMORY] = "memory",
    [QUEUE_ALLOWANCE] = "allowance",
    [QUEUE_SLICE] = "slice",
    [QUEUE_WRITE] = "write",
    [QUEUE_PROPOSAL] = "proposal",
    [QUEUE_REVOCATION] = "revocation",
    [QUEUE_HASHER] = "hasher",
    [QUEUE_FORWARD] = "forward",
    [QUEUE_QUERY] = "query",
    [QUEUE_INPUT] = "input",
    [QUEUE_HTTP_REQUEST] = "http_request",
    [QUEUE_HTTP_RESPONSE] = "http_response",
    [QUEUE_SHARE] = "share",
};

void process_budget_init(struct memory_budget *b, uint64_t memory_bytes)
{
    heap_set_limit(memory_bytes);
    *b = (struct memory_budget){
        .unit = (int64_t)(memory_bytes / ADMIT_MEMORY_UNITS),
        .measure = heap_is_measured() ? heap_free_bytes : NULL,
        .trim = heap_is_measured() ? heap_trim : NULL,
        .clock_ms = clock_rough_ms,
        .accounts_mutex = PTHREAD_MUTEX_INITIALIZER,
    };
}

uint64_t process_budget_refresh(struct memory_budget *b)
{
    uint64_t bytes = machine_memory_bytes();
    int64_t unit = (int64_t)(bytes / ADMIT_MEMORY_UNITS);
    if (unit == b->unit) {
        return 0;
    }
    log_info("the memory limit has changed", LOG_UINT("memory-bytes", bytes));
    heap_set_limit(bytes);
    b->unit = unit;
    return bytes;
}

void process_budget_write_metrics(const struct memory_budget *b,
                                  struct buf *out)
{
    metric_head(out, "gauge", "cofre_memory_bytes",
                "Memory that is used for clients, by kind.");
    for (enum memory_kind kind = 0; kind < MEMORY_HTTP_OUTPUT; kind++) {
        buf_printf(out, "cofre_memory_bytes{kind=\"%s\"} %" PRId64 "\n",
                   memory_names[kind], (int64_t)b->bytes[kind]);
    }
    metric_gauge(out, "cofre_memory_free_bytes",
                 "Memory that is still available for requests.",
                 (double)memory_available(b));
    metric_gauge(out, "cofre_memory_pressure",
                 "Pressure from unread responses: 0 is none, 1 soft, 2 hard.",
                 memory_pressure(b));
    metric_head(out, "summary", "cofre_queue_wait_seconds",
                "Time that work has waited in each queue.");
    for (enum queue_kind kind = 0; kind < QUEUE_KINDS; kind++) {
        uint64_t count, total_ms;
        fair_queue_get_waits(kind, &count, &total_ms);
        buf_printf(out,
                   "cofre_queue_wait_seconds_sum{queue=\"%s\"} %.3f\n"
                   "cofre_queue_wait_seconds_count{queue=\"%s\"} %" PRIu64 "\n",
                   queue_names[kind], (double)total_ms / 1000,
                   queue_names[kind], count);
    }
    refusal_write_metric(&b->refusals, out);
}
