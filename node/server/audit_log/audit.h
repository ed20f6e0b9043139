/* The audit log of the member (service/audit/), as its flags configure it. */
#ifndef SERVER_AUDIT_H
#define SERVER_AUDIT_H

#include "server/internal.h"

/* Opens the audit log if --audit-log is set. Logs the error. */
int node_audit_open(struct node *n);
/* Detaches the audit log from `api`, writes the last lines and closes it. */
void node_audit_close(struct node *n);
void node_metrics_audit(struct node *n, struct buf *out);

#endif
