/* Returns free space of the store to the file system. Loop thread only. */
#ifndef SERVER_SPACE_H
#define SERVER_SPACE_H

struct node;

/* Defragments the store in the background if
 * --bootstrap-defrag-threshold-megabytes asks for it. */
int node_defragment_first(struct node *n);

/* Defragments the store whenever most of its file is free. */
void node_space_start(struct node *n);
/* Defragments it before an open snapshot makes it grow to its quota. */
void node_space_after_commit(struct node *n);

#endif
