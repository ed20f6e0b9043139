/* Keeps a static program independent of the machine's configuration. */
#include "program.h"

#include <fcntl.h>
#include <nss.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <unistd.h>

#include "log.h"
#include "sandbox.h"

/* Otherwise a file would get a standard descriptor, and with it the log. */
static void program_fill_descriptors(void)
{
    int fd;
    do {
        fd = open("/dev/null", O_RDWR);
    } while (fd >= 0 && fd <= STDERR_FILENO);
    if (fd >= 0) {
        close(fd);
    }
}

void program_setup(void)
{
    program_fill_descriptors();
    if (sandbox_allow_clone() != 0) {
        log_warn("a seccomp filter of this container or service rejects the "
                 "clone3 system call with EPERM, so threads may fail to start; "
                 "update the container engine or systemd");
    }
    /* Excludes all memory from core files; see core(5). Without /proc there are
     * no core files either. */
    FILE *f = fopen("/proc/self/coredump_filter", "we");
    if (f) {
        fputs("0\n", f);
        fclose(f);
    }
    /* Another thread may be in a TLS handshake when the process exits, so
     * OpenSSL must not be cleaned up then. */
    if (OPENSSL_init_crypto(
            OPENSSL_INIT_NO_LOAD_CONFIG | OPENSSL_INIT_NO_ATEXIT, NULL) != 1) {
        log_fatal("cannot initialize OpenSSL");
    }
    __nss_configure_lookup("hosts", "files dns");
}
