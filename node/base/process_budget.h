/* Connects the pure rules of admission/ with this process. */
#ifndef BASE_PROCESS_BUDGET_H
#define BASE_PROCESS_BUDGET_H

struct buf;
struct memory_budget;

void process_budget_init(struct memory_budget *b);
/* Appends memory by kind, waiting time by queue, and the rejections. */
void process_budget_write_metrics(const struct memory_budget *b,
                                  struct buf *out);

#endif
