/*
 * Resets the password of root for an operator who can write to the data
 * directory. If `member/reset-root-password` exists at the start, the member
 * proposes its content as the new password, and deletes the file.
 */
#ifndef SERVER_ROOT_PASSWORD_H
#define SERVER_ROOT_PASSWORD_H

struct node;

void node_root_password_start(struct node *n);
void node_root_password_tick(struct node *n);
void node_root_password_stop(struct node *n);

#endif
