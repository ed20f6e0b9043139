/* What an operator should know of a node that works: the text is in the status
 * of the maintenance service, in /readyz?verbose and in the console. */
#include "internal.h"

const char *node_trouble(void *ctx)
{
    struct node *n = ctx;
    const char *trouble = node_neighbours_trouble(n);
    trouble = trouble ? trouble : node_history_trouble(n);
    return trouble ? trouble : node_witness_trouble(n);
}
