/* Counts the unread output of each connection, and chooses the connections to
 * close when others need that memory. Each belongs to one thread. */
#ifndef BASE_ADMISSION_SLOW_READER_H
#define BASE_ADMISSION_SLOW_READER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct memory_budget;

struct output_usage {
    size_t bytes;
    size_t shared; /* the part that memory_count_shared() has counted */
    /* The output waits for the server, not for the client. Closing the
     * connection would not help, so it does not count toward the average. */
    bool is_held_back;
    size_t reported, reported_own;
    /* For slow_reader_must_close(): */
    uint64_t read_before, read_before_slow;
    uint32_t stalled_ms, slow_ms, hard_ms, waits_before;
};

/* Adds the changes to the budget, which may be NULL, unless they are small. */
void output_usage_report(struct memory_budget *b, struct output_usage *c);
/* Call every ADMIT_READER_CHECK_MS under memory pressure. `read` counts the
 * bytes that the client has read. */
bool slow_reader_must_close(const struct memory_budget *b,
                            struct output_usage *c, uint64_t read);
void slow_reader_log(struct memory_budget *b, const char *client, size_t bytes);

#endif
