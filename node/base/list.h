/*
 * Intrusive, circular, doubly linked list. The head is a link of its own; in an
 * empty list it points to itself.
 */
#ifndef BASE_LIST_H
#define BASE_LIST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "mem.h"

struct list {
    struct list *next;
    struct list *prev;
};

static inline void list_init(struct list *l)
{
    l->next = l->prev = l;
}

static inline bool list_empty(const struct list *l)
{
    return l->next == l;
}

/* Puts `item` at the end of the list of `head`. */
static inline void list_append(struct list *head, struct list *item)
{
    item->prev = head->prev;
    item->next = head;
    head->prev->next = item;
    head->prev = item;
}

/* Puts `item` behind the first `count` items of the list, or at its end. */
static inline void list_insert(struct list *head, size_t count,
                               struct list *item)
{
    struct list *next = head->next;
    while (count-- && next != head) {
        next = next->next;
    }
    list_append(next, item);
}

/* Removes `item`, which then is an empty list, so a second call does
 * nothing. */
static inline void list_remove(struct list *item)
{
    item->prev->next = item->next;
    item->next->prev = item->prev;
    list_init(item);
}

/* Moves all items of `from` to the end of `to`. */
static inline void list_move_all(struct list *to, struct list *from)
{
    if (!list_empty(from)) {
        from->next->prev = to->prev;
        to->prev->next = from->next;
        from->prev->next = to;
        to->prev = from->prev;
        list_init(from);
    }
}

/* The loop body may remove `it`. */
#define list_each(it, safe, head)                                        \
    for (struct list *it = (head)->next, *safe = it->next; it != (head); \
         it = safe, safe = it->next)

#endif
