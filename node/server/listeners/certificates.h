/* The certificates of the member, see certificates.c. */
#ifndef SERVER_CERTIFICATES_H
#define SERVER_CERTIFICATES_H

#include "net/net.h"

struct node;

struct node_certificate {
    const char *flag; /* the one that sets it; NULL: there is no certificate */
    int64_t expiry_s;
};

/* Call it before node_boot(). Logs the error of a file that cannot be used. */
int node_read_certificates(struct node *n);
void node_tls_for_discovered(struct node *n);
void node_release_certificates(struct node *n);
/* TLS settings for a connection to a peer's URL; NULL: plain. */
struct tls *node_dial_tls(void *node, const struct url *url);
void node_metrics_certificates(struct node *n, struct buf *out);
/* The certificate that expires first. Reads the files that have changed. */
struct node_certificate node_first_expiry(struct node *n);

#endif
