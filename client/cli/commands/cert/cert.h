/* Shared declarations of the cert commands. */
#ifndef CLIENT_CLI_CERT_H
#define CLIENT_CLI_CERT_H

#include "cli/cli.h"
#include "pki/pki.h"

extern const struct cli_command cli_cert_renew, cli_cert_show;

/* Derives the path of a certificate's key from the certificate's name: node.key
 * or node-key.pem for node.pem, key.pem for cert.pem. Returns the first that
 * exists, or node.key if none does. In the arena. */
const char *cli_cert_key_path(struct arena *a, const char *cert_path);

/* The revocation list next to --ca, or else next to the certificate. */
const char *cli_cert_crl_path(struct cli *x, const char *cert_path);
/* Reads the CA named by --ca and --ca-key, or else ca.pem in `dir`; exits the
 * process on failure. */
struct pki_pair *cli_cert_ca(struct cli *x, const char *dir);
/* Like pki_read(), but exits the process on failure. */
struct pki_pair *cli_cert_read(const char *path);
/* Exits the process with the error of a pki function. */
_Noreturn void cli_cert_fail(int err, const struct buf *why);
/* Returns --days, or `initial` if it is not given. */
uint32_t cli_cert_days(struct cli *x, uint32_t initial);

enum { CLI_CERT_DAYS = 365, CLI_CERT_CA_DAYS = 3650, CLI_CERT_WHY_MAX = 4096 };

#define CLI_CERT_CRL "revoked.crl"

#define CLI_CERT_CA_FLAGS                                              \
    {"ca", PFLAG_STRING, "",                                           \
     "certificate file of the signing CA (default ca.pem)"},           \
    {                                                                  \
        "ca-key", PFLAG_STRING, "",                                    \
            "key file of the signing CA (default: ca.key next to the " \
            "certificate)"                                             \
    }

#endif
