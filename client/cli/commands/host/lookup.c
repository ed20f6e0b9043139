/*
 * cofrectl lookup: resolves names as a node does, only by /etc/hosts and DNS.
 * The scripts in deploy/init use it, because a statically linked shell would
 * load the modules of the host's nsswitch.conf, and crash.
 *
 * The exit status distinguishes a name that does not exist from a missing
 * response: some name servers do not respond to queries for unknown names.
 */
#include <arpa/inet.h>
#include <netdb.h>
#include <nss.h>
#include <signal.h>
#include <sys/time.h>
#include <unistd.h>

#include "base/err.h"
#include "cli/cli.h"
#include "srv/srv.h"

enum {
    EXIT_NO_ANSWER = CLI_EXIT_BAD_CONNECTION,
    EXIT_NO_SUCH_NAME = CLI_EXIT_INVALID_INPUT,
};

static const struct pflag lookup_flags[] = {
    {"canonical", PFLAG_BOOL, "false",
     "print each argument without resolving it, with addresses in their "
     "shortest form"},
    {"srv", PFLAG_BOOL, "false",
     "print host:port for each SRV record of the name"},
    {NULL}};

/* ---- timeout ---- */

static char timeout_text[512];

static void lookup_on_timeout(int number)
{
    if (write(STDERR_FILENO, timeout_text, strlen(timeout_text)) < 0) {
        _exit(CLI_EXIT_IO);
    }
    _exit(EXIT_NO_ANSWER);
}

_Noreturn static void lookup_fail(const char *name, bool is_unknown)
{
    if (is_unknown) {
        cli_exit(EXIT_NO_SUCH_NAME, "name not found: %s", name);
    }
    cli_exit(EXIT_NO_ANSWER, "no name server could resolve %s", name);
}

/* ---- queries ---- */

static bool is_unknown(int status)
{
    return status == EAI_NONAME || status == EAI_NODATA;
}

static void print_addresses(const char *name)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *list = NULL;
    int status = getaddrinfo(name, NULL, &hints, &list);
    if (status != 0) {
        lookup_fail(name, is_unknown(status));
    }
    for (const struct addrinfo *it = list; it; it = it->ai_next) {
        char text[NI_MAXHOST];
        if (getnameinfo(it->ai_addr, it->ai_addrlen, text, sizeof text, NULL, 0,
                        NI_NUMERICHOST) == 0) {
            puts(text);
        }
    }
    freeaddrinfo(list);
}

/* Prints the address's name in /etc/hosts and its name in DNS. The former may
 * be valid only on this host. */
static void print_names(const char *address, const struct addrinfo *at)
{
    static const char *const sources[] = {"files", "dns"};
    int status[2];
    for (int i = 0; i < 2; i++) {
        char name[NI_MAXHOST];
        __nss_configure_lookup("hosts", sources[i]);
        status[i] = getnameinfo(at->ai_addr, at->ai_addrlen, name, sizeof name,
                                NULL, 0, NI_NAMEREQD);
        if (status[i] == 0) {
            puts(name);
            fflush(stdout); /* the DNS query may terminate the process */
        }
    }
    if (status[0] != 0 && status[1] != 0) {
        lookup_fail(address, is_unknown(status[1]));
    }
}

static void print_services(const char *name)
{
    struct srv_list found = {0};
    struct buf why = BUF_INIT(1024);
    int err = srv_lookup(name, &found, &why);
    if (err != 0 && err != ERR_NOT_FOUND) {
        cli_exit(EXIT_NO_ANSWER, "%s", buf_text(&why));
    }
    if (found.count == 0) {
        lookup_fail(name, true);
    }
    for (uint32_t i = 0; i < found.count; i++) {
        const char *host = found.list[i].target; /* has a trailing dot */
        printf("%.*s:%u\n", (int)strlen(host) - 1, host, found.list[i].port);
    }
    buf_release(&why);
}

static void lookup_print_canonical(const char *host)
{
    struct in6_addr ip;
    struct in_addr ip4;
    char text[INET6_ADDRSTRLEN];
    /* inet_aton() ignores all that follows white space. */
    if (!strpbrk(host, " \t\r\n") && inet_aton(host, &ip4)) {
        puts(inet_ntop(AF_INET, &ip4, text, sizeof text));
    } else if (inet_pton(AF_INET6, host, &ip) != 1) {
        puts(host);
    } else if (IN6_IS_ADDR_V4MAPPED(&ip)) {
        puts(inet_ntop(AF_INET, ip.s6_addr + 12, text, sizeof text));
    } else {
        puts(inet_ntop(AF_INET6, &ip, text, sizeof text));
    }
}

static void run_lookup(struct cli *x, int argc, char **argv)
{
    const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST,
                                   .ai_socktype = SOCK_STREAM};
    struct addrinfo *address = NULL;
    if (pflag_bool(&x->flags, "canonical")) {
        for (int i = 0; i < argc; i++) {
            lookup_print_canonical(argv[i]);
        }
        return;
    }
    if (argc != 1) {
        cli_refuse_usage(x, "lookup requires one name or address");
    }
    cli_begin_local(x, CLI_TEXT_ONLY);
    /* getaddrinfo() has no timeout parameter: it waits for each server as long
     * as resolv.conf says. */
    int64_t us = pflag_int(&x->flags, "command-timeout") / 1000;
    const struct itimerval once = {
        .it_value = {.tv_sec = us / 1000000, .tv_usec = us % 1000000}};
    snprintf(
        timeout_text, sizeof timeout_text,
        "Error: no name server responded to the query for %.255s within %s\n",
        argv[0], pflag_text(&x->flags, "command-timeout"));
    signal(SIGALRM, lookup_on_timeout);
    setitimer(ITIMER_REAL, &once, NULL);
    if (pflag_bool(&x->flags, "srv")) {
        print_services(argv[0]);
    } else if (getaddrinfo(argv[0], NULL, &hints, &address) == 0) {
        print_names(argv[0], address);
        freeaddrinfo(address);
    } else {
        print_addresses(argv[0]);
    }
}

const struct cli_command cli_lookup = {
    .name = "lookup",
    .arguments = "[options] <name or address>",
    .summary = "Resolves a name to addresses, or an address to names",
    .details = "Resolves a name to addresses, or an address to names, the same "
               "way a node does:\nusing /etc/hosts and DNS.\n\nThe exit status "
               "is 3 if the name does not exist, and 2 if no name "
               "server\nresponds within --command-timeout.",
    .group = "Utility commands",
    .flags = lookup_flags,
    .parent = &cli_root,
    .run = run_lookup,
};
