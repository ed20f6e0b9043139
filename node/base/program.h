/* Settings of the whole process. Each program of cofre makes them first in
 * main(); the client library does not, because the process belongs to
 * others. */
#ifndef BASE_PROGRAM_H
#define BASE_PROGRAM_H

/* Prevents OpenSSL from reading openssl.cnf, and has names resolved only by
 * /etc/hosts and DNS: openssl.cnf and nsswitch.conf may name modules, which a
 * static binary cannot load, and the former may disable algorithms that are
 * needed. Core files contain no memory of the process, because it holds
 * passwords, keys and all stored data. Closed standard descriptors become
 * /dev/null. */
void program_setup(void);

#endif
