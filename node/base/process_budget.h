/* Connects the pure rules of admission/ with this process. */
#ifndef BASE_PROCESS_BUDGET_H
#define BASE_PROCESS_BUDGET_H

#include <stdint.h>

struct buf;
struct memory_budget;

void process_budget_init(struct memory_budget *b, uint64_t memory_bytes);
/* Reads the memory limit again. Returns it if it has changed, and 0 if not. */
uint64_t process_budget_refresh(struct memory_budget *b);
/* Appends memory by kind, waiting time by queue, and the rejections. */
void process_budget_write_metrics(const struct memory_budget *b,
                                  struct buf *out);

#endif
