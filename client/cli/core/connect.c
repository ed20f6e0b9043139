/* Opens clients as configured by the flags, and reports invalid flags. */
#include <stdarg.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include "base/log.h"
#include "base/mem.h"
#include "cli/cli.h"
#include "net/net.h"
#include "progress.h"
#include "srv/srv.h"

void cli_quit(int code)
{
    if (fflush(stdout) != 0 || ferror(stdout)) {
        fprintf(stderr, "Error: cannot write to standard output\n");
        code = code ? code : CLI_EXIT_IO;
    }
    exit(code);
}

void cli_exit(int code, const char *format, ...)
{
    va_list args;
    char *text = NULL;
    va_start(args, format);
    if (vasprintf(&text, format, args) < 0) {
        abort(); /* no memory */
    }
    va_end(args);
    cli_progress_end();
    fflush(stdout);
    fprintf(stderr, "Error: %s\n", text);
    free(text);
    cli_quit(code);
}

static enum cli_format read_format(struct cli *x)
{
    static const struct {
        const char *word;
        enum cli_format format;
    } formats[] = {
        {"simple", CLI_SIMPLE}, {"fields", CLI_FIELDS},     {"json", CLI_JSON},
        {"table", CLI_TABLE},   {"protobuf", CLI_PROTOBUF},
    };
    const char *word = pflag_text(&x->flags, "write-out");
    for (size_t i = 0; i < sizeof formats / sizeof *formats; i++) {
        if (strcmp(word, formats[i].word) == 0) {
            return formats[i].format;
        }
    }
    cli_exit(CLI_EXIT_BAD_FEATURE, "unsupported output format");
}

static void connect_print_flags(struct cli *x)
{
    for (const struct pflag *f = CLI_ETCDCTL_FLAGS; f->name; f++) {
        fputs("ETCDCTL_", stderr);
        for (const char *p = f->name; *p; p++) {
            fputc(*p == '-' ? '_' : *p & ~0x20, stderr);
        }
        fprintf(stderr, "=%s\n", pflag_text(&x->flags, f->name));
    }
}

/* Appends a record's endpoint to `list`. Without --insecure-discovery an
 * endpoint without TLS is ignored with a warning. */
static void add_discovered(struct cli *x, const struct srv_record *r,
                           struct buf *list)
{
    struct buf text = BUF_INIT(SRV_ENDPOINT_SIZE_MAX);
    srv_endpoint_text(r, &text);
    if (!r->tls && !pflag_bool(&x->flags, "insecure-discovery")) {
        fprintf(stderr, "ignoring discovered insecure endpoint \"%.*s\"\n",
                (int)text.size, (const char *)text.data);
    } else {
        buf_append_str(list, list->size ? "," : "");
        buf_append_slice(list, buf_slice(&text));
    }
    buf_release(&text);
}

/* With --discovery-srv, replaces --endpoints by the endpoints of the domain's
 * SRV records. */
static void connect_discover(struct cli *x)
{
    struct srv_domain d = {
        .domain = pflag_text(&x->flags, "discovery-srv"),
        .name = pflag_text(&x->flags, "discovery-srv-name"),
    };
    struct srv_list found;
    struct buf text = BUF_INIT(SRV_RECORDS_MAX * SRV_ENDPOINT_SIZE_MAX);
    if (*d.domain == 0) {
        return;
    }
    if (srv_find(&d, &found, &text) != 0) {
        cli_exit(CLI_EXIT_ERROR, "%.*s", (int)text.size,
                 (const char *)text.data);
    }
    for (uint32_t i = 0; i < found.count; i++) {
        add_discovered(x, &found.list[i], &text);
    }
    if (text.size) {
        pflag_find(&x->flags, "endpoints")->text = arena_printf(
            &x->flags.arena, "%.*s", (int)text.size, (const char *)text.data);
    }
    buf_release(&text);
}

static void connect_fit_tables(const struct cli *x)
{
    struct winsize size;
    if (!cli_emulates_etcd(x) && isatty(STDOUT_FILENO) &&
        ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0) {
        cli_table_fit(size.ws_col);
    }
}

static void choose_format(struct cli *x, unsigned formats)
{
    connect_fit_tables(x);
    x->format = read_format(x);
    if (formats == CLI_TEXT_ONLY) {
        x->format = CLI_SIMPLE;
    } else if (!(x->format & formats)) {
        cli_exit(CLI_EXIT_BAD_FEATURE, "%s not supported as output format",
                 pflag_text(&x->flags, "write-out"));
    }
}

void cli_begin(struct cli *x, unsigned formats)
{
    cli_env_apply(x);
    if (!cli_emulates_etcd(x)) {
        cli_context_apply(x);
    }
    if (pflag_bool(&x->flags, "debug")) {
        connect_print_flags(x);
        log_setup(LOG_LEVEL_INFO, LOG_JSON, STDERR_FILENO);
    }
    cli_as_member_apply(x);
    connect_discover(x);
    choose_format(x, formats);
    x->hex = pflag_bool(&x->flags, "hex");
    x->is_escaped = !cli_emulates_etcd(x) && isatty(STDOUT_FILENO);
    static const char *const files[] = {"cert", "key", "cacert"};
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        if (pflag_given(&x->flags, files[i]) &&
            *pflag_text(&x->flags, files[i]) == 0) {
            cli_exit(CLI_EXIT_BAD_ARGS, "empty string is passed to --%s option",
                     files[i]);
        }
    }
}

void cli_begin_local(struct cli *x, unsigned formats)
{
    if (x->global != cli_utl_flags) {
        cli_env_apply(x);
    }
    choose_format(x, formats);
}

static void log_failure(void *ctx, const struct cofre_failure *f)
{
    char *error = mem_printf("rpc error: code = %s desc = %s",
                             cofre_code_name(f->code), f->text);
    LOG_AT(LOG_LEVEL_WARN, "client", "retrying of unary invoker failed",
           LOG_STR("target", f->target), LOG_BOOL("connected", f->connected),
           LOG_STR("method", f->method), LOG_INT("attempt", f->attempt),
           LOG_STR("error", error));
    free(error);
}

char *cli_read_line(FILE *from)
{
    /* and the terminating zero */
    struct buf line = BUF_INIT(CLI_LINE_SIZE_MAX + 1);
    int c = getc(from);
    if (c == EOF) {
        return NULL;
    }
    for (; c != EOF && c != '\n'; c = getc(from)) {
        if (line.size == CLI_LINE_SIZE_MAX) {
            buf_release(&line);
            cli_exit(CLI_EXIT_INVALID_INPUT, "input line is too long");
        }
        buf_append_byte(&line, (uint8_t)c);
    }
    return buf_detach_text(&line);
}

char *cli_read_secret(struct cli *x, const char *prompt)
{
    struct termios before;
    bool is_terminal = tcgetattr(STDIN_FILENO, &before) == 0;
    fputs(prompt, stdout);
    fflush(stdout);
    if (is_terminal) {
        struct termios quiet = before;
        quiet.c_lflag &= ~(tcflag_t)ECHO;
        tcsetattr(STDIN_FILENO, TCSANOW, &quiet);
    }
    char *line = cli_read_line(stdin);
    if (is_terminal) {
        tcsetattr(STDIN_FILENO, TCSANOW, &before);
    }
    putchar('\n');
    char *kept = arena_strdup(&x->flags.arena, line ? line : "");
    free(line);
    return kept;
}

/* Sets user and password. A missing password is read from the terminal once,
 * and kept in the flags for further clients. */
static void connect_read_user(struct cli *x, struct cofre_config *config)
{
    const char *user = pflag_text(&x->flags, "user");
    struct pflag_value *password = pflag_find(&x->flags, "password");
    if (*user == 0) {
        return;
    }
    const char *colon = strchr(user, ':');
    config->user = user;
    if (*password->text) {
        config->password = password->text;
    } else if (colon) {
        config->user =
            arena_printf(&x->flags.arena, "%.*s", (int)(colon - user), user);
        config->password = colon + 1;
    } else {
        password->text = cli_read_secret(x, "Password: ");
        config->password = password->text;
    }
}

static uint64_t to_ms(int64_t ns)
{
    return ns <= 0 ? 1 : (uint64_t)(ns + 999999) / 1000000;
}

bool cli_tls_config(struct cli *x, struct tls_config *ret_config)
{
    struct tls_config c = {
        .ca_file = pflag_text(&x->flags, "cacert"),
        .cert_file = pflag_text(&x->flags, "cert"),
        .key_file = pflag_text(&x->flags, "key"),
        .skips_verify = pflag_bool(&x->flags, "insecure-skip-tls-verify"),
    };
    *ret_config = c;
    bool is_discovered = *pflag_text(&x->flags, "discovery-srv") != 0;
    return c.ca_file[0] || c.cert_file[0] || c.key_file[0] ||
           !pflag_bool(&x->flags, "insecure-transport") ||
           (is_discovered && !pflag_bool(&x->flags, "insecure-discovery"));
}

static struct cofre_config connect_read_config(struct cli *x,
                                               const char *endpoints)
{
    struct cofre_config config = {
        .endpoints = endpoints,
        .on_failed = cli_emulates_etcd(x) || pflag_bool(&x->flags, "debug")
                         ? log_failure
                         : NULL,
        .ctx = x,
    };
    int64_t request_max = pflag_int(&x->flags, "max-request-bytes");
    config.request_bytes_max = request_max > 0 ? (size_t)request_max : 0;
    config.dial_timeout_ms = to_ms(pflag_int(&x->flags, "dial-timeout"));
    config.keepalive_time_ms = to_ms(pflag_int(&x->flags, "keepalive-time"));
    config.keepalive_timeout_ms =
        to_ms(pflag_int(&x->flags, "keepalive-timeout"));
    config.call_timeout_ms = to_ms(pflag_int(&x->flags, "command-timeout"));
    if (*pflag_text(&x->flags, "auth-jwt-token")) {
        config.token = pflag_text(&x->flags, "auth-jwt-token");
    }
    struct tls_config tls;
    config.use_tls = cli_tls_config(x, &tls);
    config.ca_file = tls.ca_file;
    config.cert_file = tls.cert_file;
    config.key_file = tls.key_file;
    config.skip_verify = tls.skips_verify;
    connect_read_user(x, &config);
    return config;
}

struct cofre *cli_connect(struct cli *x, bool timed)
{
    x->client = cli_open_one(x, pflag_text(&x->flags, "endpoints"));
    if (cofre_login(x->client) != COFRE_OK) {
        cli_exit(CLI_EXIT_BAD_CONNECTION, "%s",
                 cli_error_text(x->client, &x->flags.arena));
    }
    if (!timed) {
        cofre_set_call_timeout(x->client, 0);
    }
    return x->client;
}

struct cofre *cli_try_open(struct cli *x, const char *endpoints)
{
    struct cofre *c = NULL;
    struct cofre_config config = connect_read_config(x, endpoints);
    if (cofre_open(&config, &c) != COFRE_OK) {
        return NULL;
    }
    if (cli_emulates_etcd(x)) {
        cofre_imitate_etcd(c);
    } else if (isatty(STDERR_FILENO)) {
        /* Scripts may have started the server just before, so they wait. */
        cofre_fail_when_refused(c);
    }
    return c;
}

struct cofre *cli_open_one(struct cli *x, const char *endpoint)
{
    struct cofre *c = cli_try_open(x, endpoint);
    if (c == NULL) {
        cli_exit(CLI_EXIT_BAD_ARGS, "%s", cofre_open_error());
    }
    return c;
}

const char *cli_format_error(int code, const char *text, struct arena *a)
{
    static const char *const complete[] = {
        "etcdserver: ", "context deadline exceeded", "cannot reach "};
    for (size_t i = 0; i < sizeof complete / sizeof *complete; i++) {
        if (strncmp(text, complete[i], strlen(complete[i])) == 0) {
            return arena_strdup(a, text);
        }
    }
    return arena_printf(a, "rpc error: code = %s desc = %s",
                        cofre_code_name(code), text);
}

const char *cli_error_text(const struct cofre *c, struct arena *a)
{
    return cli_format_error(cofre_error_code(c), cofre_error_text(c), a);
}

char **cli_endpoints(struct cli *x, size_t *ret_count)
{
    const char *list = pflag_text(&x->flags, "endpoints");
    char **all = arena_alloc(&x->flags.arena, (strlen(list) + 2) * sizeof *all);
    size_t count = 0;
    struct slice text;
    while (endpoint_next(&list, &text)) {
        all[count++] = arena_printf(&x->flags.arena, "%.*s", (int)text.size,
                                    (const char *)text.data);
    }
    all[count] = NULL;
    *ret_count = count;
    return all;
}
