/*
 * Permissions: calls each RPC as a dozen users with different roles, on every
 * member.
 *   rights KIND URL,...        KIND: etcd, cofre
 * The servers must be empty. They use simple tokens, or signed ones if SIGNED
 * is set. The results are compared with a model that represents sets of keys as
 * bits of a number. The last line of output is "N passed, M failed".
 */
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "table.h"

/* ---- sets of keys as bits: each letter alone, and the keys that begin with it
 * ---- */

static uint64_t key_bit(char letter, bool longer)
{
    return UINT64_C(1) << (2 * (letter - 'a') + longer);
}

/* "k": the key k; "k+": the keys that begin with k; "k-m": the range [k, m);
 * "k-": all keys from k on. */
static uint64_t keys_of(const char *text)
{
    uint64_t from = key_bit(text[0], false);
    return text[1] == '+'   ? key_bit(text[0], true)
           : text[1] != '-' ? from
           : text[2] >= 'a' ? key_bit(text[2], false) - from
                            : ~(from - 1);
}

/* ---- users ---- */

enum what { NOBODY, STRANGER, FORMER, MEMBER, ROOT };

struct person {
    const char *name;
    enum what what;
    /* each range is granted by a role of its own */
    const char *reads[3], *writes[2];
    uint64_t may_read, may_write;
    char token[2048];
};

static struct person people[] = {
    {"nobody", NOBODY},
    {"stranger", STRANGER},
    {"former", FORMER, {"k-l"}, {"k-l"}},
    {"newcomer", MEMBER},
    {"exact", MEMBER, {"k"}, {"k"}},
    {"prefix", MEMBER, {"k-l"}, {"k-l"}},
    {"half", MEMBER, {"k-n"}, {"k-l"}},
    {"joined", MEMBER, {"k-m", "m-p"}, {"k-l"}},
    {"reader", MEMBER, {"a-"}},
    {"writer", MEMBER, {NULL}, {"a-"}},
    {"deputy", ROOT},
    {"root", ROOT},
};
enum { PEOPLE = sizeof people / sizeof *people };

/* ---- calls ---- */

enum need {
    FREE,  /* any caller, with any token */
    SOME,  /* any caller without a token or with a valid one */
    KEYS,  /* users with permissions on the keys */
    KNOWN, /* any user */
    ADMIN,
};

static const struct rule {
    const char *call;
    enum need need;
    const char *reads[3], *writes[3];
} rules[] = {
    {"Range key k", KEYS, {"k"}},
    {"Range key k serializable 1", KEYS, {"k"}},
    {"Range key k range_end l", KEYS, {"k-l"}},
    {"Range key k range_end n", KEYS, {"k-n"}},
    {"Range key k range_end p", KEYS, {"k-p"}},
    {"Range key k range_end \"\\000\" count_only 1", KEYS, {"k-"}},
    {"Range key a range_end \"\\000\" limit 1", KEYS, {"a-"}},
    {"RangeStream key k range_end m", KEYS, {"k-m"}},
    {"Put key k", KEYS, {NULL}, {"k"}},
    {"Put key ka", KEYS, {NULL}, {"k+"}},
    {"Put key m prev_kv 1", KEYS, {"m"}, {"m"}},
    {"Put key ka lease 5", KEYS, {NULL}, {"k", "k+"}},
    {"DeleteRange key q", KEYS, {NULL}, {"q"}},
    {"DeleteRange key ka range_end kz prev_kv 1", KEYS, {"k+"}, {"k+"}},
    {"DeleteRange key q range_end r", KEYS, {NULL}, {"q-r"}},
    {"Txn", SOME},
    {"Txn compare{key k target VERSION version 9}", KEYS, {"k"}},
    {"Txn compare{key k range_end m target VERSION version 9}", KEYS, {"k-m"}},
    {"Txn success{request_put{key k}} failure{request_range{key q}}",
     KEYS,
     {"q"},
     {"k"}},
    {"Txn success{request_txn{success{request_range{key q}}}}", KEYS, {"q"}},
    {"Txn success{request_txn{failure{request_put{key ka prev_kv 1}}}}",
     KEYS,
     {"k+"},
     {"k+"}},
    {"Txn failure{request_txn{compare{key q target VERSION version 9}}}",
     KEYS,
     {"q"}},
    {"Txn failure{request_delete_range{key q prev_kv 1}}", KEYS, {"q"}, {"q"}},
    {"Compact revision 1", ADMIN},
    {"Watch create_request{key k}", KEYS, {"k"}},
    {"Watch create_request{key k range_end n}", KEYS, {"k-n"}},
    {"Watch create_request{key k range_end \"\\000\"}", KEYS, {"k-"}},
    {"Watch create_request{key q prev_kv 1}", KEYS, {"q"}},
    {"LeaseGrant TTL 100", KNOWN},
    {"LeaseRevoke ID 99", KNOWN},
    {"LeaseRevoke ID 6", KEYS, {NULL}, {"q"}},
    {"LeaseKeepAlive ID 5", KEYS, {NULL}, {"k"}},
    {"LeaseTimeToLive ID 5", KNOWN},
    {"LeaseTimeToLive ID 5 keys 1", KEYS, {"k"}},
    {"LeaseLeases", KEYS, {"k", "q"}},
    {"MemberList", KNOWN},
    {"MemberAdd peerURLs \"http://127.0.0.1:1\" isLearner 1", ADMIN},
    {"MemberRemove ID 9", ADMIN},
    {"MemberUpdate ID 9 peerURLs \"http://127.0.0.1:1\"", ADMIN},
    {"MemberPromote ID 9", ADMIN},
    {"Status", KNOWN},
    {"Alarm", KNOWN},
    {"Alarm action ACTIVATE memberID 9 alarm NOSPACE", ADMIN},
    {"Alarm action DEACTIVATE memberID 9 alarm NOSPACE", ADMIN},
    {"Defragment", ADMIN},
    {"Hash", ADMIN},
    {"HashKV", ADMIN},
    {"Snapshot", ADMIN},
    {"MoveLeader targetID 9", ADMIN},
    {"Downgrade action VALIDATE version \"3.6.0\"", ADMIN},
    {"AuthEnable", ADMIN},
    {"AuthStatus", SOME},
    {"Authenticate name root password pw", FREE},
    {"UserAdd name root password pw", ADMIN},
    {"UserGet name root", ADMIN},
    {"UserList", ADMIN},
    {"UserDelete name absent", ADMIN},
    {"UserChangePassword name absent password pw", ADMIN},
    {"UserGrantRole user absent role absent", ADMIN},
    {"UserRevokeRole name absent role absent", ADMIN},
    {"RoleAdd name r1", ADMIN},
    {"RoleGet role absent", ADMIN},
    {"RoleList", ADMIN},
    {"RoleDelete role absent", ADMIN},
    {"RoleGrantPermission name absent perm{key k}", ADMIN},
    {"RoleRevokePermission role absent key k", ADMIN},
    {"Lock name k lease 7", KEYS, {"k+"}, {"k+"}},
    {"Unlock key \"k/9\"", KEYS, {NULL}, {"k+"}},
    {"Campaign name k lease 7 value 1", KEYS, {"k+"}, {"k+"}},
    {"Leader name q", KEYS, {"q+"}},
    {"Observe name k", KEYS, {"k+"}},
    {"Times.List", KNOWN},
    {"Times.Callers changes{key k revision 2}", KEYS, {"k"}},
    {"Times.History key k", KEYS, {"k"}},
    {"Keys.List key k range_end l", KEYS, {"k-l"}},
    {"Load.Summary", ADMIN},
    {"Findings.List", KNOWN},
    {"Migration.Finalize", ADMIN},
    {"Limits.Set prefix k remove 1", ADMIN},
    {"Limits.List", KEYS},
    {"Users.List", ADMIN},
    {"Node.Connections", ADMIN},
    {"Node.LogLevel", ADMIN},
    {"Backups.Report", ADMIN},
    {"Backups.Lock", ADMIN},
    {"Health.Check", FREE},
    {"Health.List", FREE},
};
enum { RULES = sizeof rules / sizeof *rules };

/* ---- the model ---- */

enum verdict { ALLOWED, UNKNOWN_USER, BAD_TOKEN, OLD_RIGHTS, DENIED, VERDICTS };

static const char *const verdicts[VERDICTS] = {
    "allowed", "user name is empty", "invalid auth token",
    "revision of auth store is old", "permission denied"};

static uint64_t union_of(const char *const *spans, int count)
{
    uint64_t keys = 0;
    for (int i = 0; i < count && spans[i]; i++) {
        keys |= keys_of(spans[i]);
    }
    return keys;
}

static enum verdict expect(const struct rule *r, const struct person *p,
                           bool is_signed)
{
    bool has_rights = !(union_of(r->reads, 3) & ~union_of(p->reads, 3)) &&
                      !(union_of(r->writes, 3) & ~union_of(p->writes, 2));
    if (r->need == FREE) {
        return ALLOWED;
    }
    if (p->what == STRANGER || (p->what == FORMER && !is_signed)) {
        return BAD_TOKEN;
    }
    if (r->need == SOME && p->what == FORMER && strcmp(r->call, "Txn") == 0) {
        return OLD_RIGHTS;
    }
    if (r->need == SOME || p->what == ROOT) {
        return ALLOWED;
    }
    if (p->what == NOBODY) {
        return UNKNOWN_USER;
    }
    if (r->need == KEYS) {
        return p->what == FORMER ? OLD_RIGHTS : has_rights ? ALLOWED : DENIED;
    }
    return r->need == KNOWN ? ALLOWED : DENIED;
}

/* ---- calls ---- */

enum { REQUEST_BYTES_MAX = 2 << 20 };

static struct side side;

static bool is_over(const struct answer *a)
{
    return a->done || a->count;
}

/* Sends the request without waiting for an answer. */
static struct grpc_client_call *begin(struct side *s, int member,
                                      const char *token, const char *text,
                                      struct answer *ret)
{
    static char copy[4096];
    const struct method *m = method_find(text);
    struct buf bytes = BUF_INIT(REQUEST_BYTES_MAX);
    if (m == NULL) {
        fprintf(stderr, "rights: no method: %s\n", text);
        exit(2);
    }
    snprintf(copy, sizeof copy, "%s", text + strcspn(text, " "));
    const char *wrong = text_encode(s, member, copy, m->request, &bytes);
    if (wrong) {
        fprintf(stderr, "rights: %s: %s\n", text, wrong);
        exit(2);
    }
    snprintf(s->tokens[1], sizeof s->tokens[1], "%s", token);
    s->user = 1;
    struct grpc_client_call *c = side_begin(s, member, m->path, NULL, ret);
    grpc_client_send_bytes(c, buf_slice(&bytes));
    if (strncmp(text, "Watch", 5) != 0) {
        grpc_client_half_close(c);
    }
    buf_release(&bytes);
    return c;
}

/* `first`: returns after the first answer. */
static void ask(int member, const char *token, const char *text, bool first,
                struct answer *ret)
{
    struct grpc_client_call *c = begin(&side, member, token, text, ret);
    while (first && !is_over(ret)) {
        side_spin(&side, 1000);
    }
    if (!first) {
        side_wait(&side, ret);
    } else if (!ret->done) {
        grpc_client_cancel(c);
    }
}

/* Makes a call as root, which has to succeed. Puts are repeated, because they
 * may fail on a busy machine. */
static void must(const char *text)
{
    enum { TRIES = 10 };
    struct answer a;
    int tries = strncmp(text, "Put ", 4) == 0 ? TRIES : 1;
    do {
        ask(side.roles[0], people[PEOPLE - 1].token, text, false, &a);
        buf_release(&a.bytes);
    } while (a.code == GRPC_UNAVAILABLE && --tries > 0);
    if (a.code != GRPC_OK) {
        printf("%s: %s\n", text, a.text);
        exit(2);
    }
}

static enum verdict verdict_of(const struct answer *a)
{
    for (int v = ALLOWED + 1; v < VERDICTS; v++) {
        if (strstr(a->text, verdicts[v]) ||
            (a->bytes.size && memmem(a->bytes.data, a->bytes.size, verdicts[v],
                                     strlen(verdicts[v])))) {
            return (enum verdict)v;
        }
    }
    return ALLOWED;
}

/* ---- setting up ---- */

static void log_in(struct person *p)
{
    char text[100];
    struct answer a;
    snprintf(text, sizeof text, "Authenticate name %s password pw", p->name);
    ask(side.roles[0], "", text, false, &a);
    const Pb__AuthenticateResponse *r =
        a.count == 1 ? (const void *)side_message(
                           &side, &a, 0, &pb__authenticate_response__descriptor)
                     : NULL;
    if (r == NULL) {
        printf("%s: %s\n", text, a.text);
        exit(2);
    }
    snprintf(p->token, sizeof p->token, "%s", r->token);
    buf_release(&a.bytes);
}

/* Grants the permission by a new role, so that the user has the union of
 * several roles. */
static void grant(const struct person *p, const char *span, const char *right)
{
    static int count;
    char text[200], end[20] = "";
    count++;
    if (span[1] == '-') {
        snprintf(end, sizeof end, " range_end %s",
                 span[2] ? (char[]){span[2], 0} : "\"\\000\"");
    }
    snprintf(text, sizeof text, "RoleAdd name r%d", count);
    must(text);
    snprintf(text, sizeof text,
             "RoleGrantPermission name r%d perm{permType %s key %c%s}", count,
             right, span[0], end);
    must(text);
    snprintf(text, sizeof text, "UserGrantRole user %s role r%d", p->name,
             count);
    must(text);
}

static void set_up(void)
{
    char text[200];
    for (int i = 0; i < PEOPLE; i++) {
        struct person *p = &people[i];
        if (p->what == NOBODY || p->what == STRANGER) {
            continue;
        }
        snprintf(text, sizeof text, "UserAdd name %s password pw", p->name);
        must(text);
        for (int k = 0; k < 3 && p->reads[k]; k++) {
            grant(p, p->reads[k], "READ");
        }
        for (int k = 0; k < 2 && p->writes[k]; k++) {
            grant(p, p->writes[k], "WRITE");
        }
        if (p->what == ROOT) {
            snprintf(text, sizeof text, "UserGrantRole user %s role root",
                     p->name);
            must(text);
        }
    }
    must("AuthEnable");
    log_in(&people[2]);
    log_in(&people[PEOPLE - 1]);
    must("UserChangePassword name former password pw");
    for (int i = 3; i < PEOPLE; i++) {
        log_in(&people[i]);
    }
    snprintf(people[1].token, sizeof people[1].token, "ABCDEFGHIJKLMNOP.1");
    must("LeaseGrant ID 5 TTL 1000");
    must("LeaseGrant ID 7 TTL 1000");
    must("Put key k lease 5");
}

/* Permissions for a lease depend on its keys, which other calls detach or
 * delete. */
static void attach(void)
{
    struct answer a;
    ask(side.roles[0], people[PEOPLE - 1].token, "LeaseGrant ID 6 TTL 1000",
        false, &a); /* fails if the lease exists */
    buf_release(&a.bytes);
    must("Put key q lease 6");
    must("Put key k lease 5");
    must("Campaign name k lease 7 value 1");
}

/* ---- the matrix ---- */

static bool check(const struct rule *r, const struct person *p, int member,
                  bool is_signed)
{
    struct answer a;
    enum verdict wanted = expect(r, p, is_signed);
    bool is_open = strncmp(r->call, "Watch", 5) == 0 ||
                   strncmp(r->call, "Observe", 7) == 0;
    ask(member, p->token, r->call, is_open, &a);
    enum verdict actual = verdict_of(&a);
    /* Observe sends no status to a caller without permission. */
    if (strncmp(r->call, "Observe", 7) == 0 && a.count == 0) {
        actual = wanted == ALLOWED ? DENIED : wanted;
    }
    if (actual != wanted) {
        printf("not ok %s as %s, member %d\n  expected: %s\n  actual:   %s "
               "(%s)\n",
               r->call, p->name, member, verdicts[wanted], verdicts[actual],
               a.text);
    }
    buf_release(&a.bytes);
    return actual == wanted;
}

/* Permissions change while a client reads a long answer slowly. The call must
 * fail, however much the server has already sent. */
static bool check_change(const char *urls, int member)
{
    /* more than the buffers of server and sockets hold */
    enum { KEYS_IN_TRANSIT = 40 };
    struct side apart;
    struct answer a, b;
    char text[200];
    const struct person *prefix = &people[5];
    for (int i = 0; i < KEYS_IN_TRANSIT; i++) {
        snprintf(text, sizeof text, "Put key k%d value \"x\"*1400000", i);
        must(text);
    }
    begin(&side, member, prefix->token, "RangeStream key k range_end l", &a);
    while (!is_over(&a)) {
        side_spin(&side, 1000);
    }
    /* Uses other connections, because nothing is read from the first ones. */
    side_open(&apart, side.name, urls);
    snprintf(text, sizeof text, "RoleAdd name late%d", member);
    begin(&apart, member, people[PEOPLE - 1].token, text, &b);
    side_wait(&apart, &b);
    side_close(&apart);
    side_wait(&side, &a);
    bool is_right = b.code == GRPC_OK && verdict_of(&a) == OLD_RIGHTS;
    if (!is_right) {
        printf(
            "not ok rights change in the middle of a RangeStream, member %d\n"
            "  %s\n  %s\n",
            member, b.text, a.text);
    }
    buf_release(&a.bytes);
    buf_release(&b.bytes);
    return is_right;
}

/* A proxy refuses the RPCs that only a member serves, whoever calls. */
static bool is_there(const struct rule *r)
{
    const struct method *m = method_find(r->call);
    bool is_refused =
        strcmp(side.name, "proxy") == 0 && strncmp(m->path, "/cofre.", 7) == 0;
    return !is_refused && !method_is_absent(&side, m);
}

int main(int argc, char **argv)
{
    int passed = 0, failed = 0;
    bool is_signed = getenv("SIGNED");
    if (argc != 3) {
        fputs("usage: rights KIND URL,...\n", stderr);
        return 2;
    }
    side_open(&side, argv[1], argv[2]);
    side_settle(&side);
    set_up();
    for (int role = 0; role < side.member_count && role < 2; role++) {
        for (int i = 0; i < RULES; i++) {
            for (int k = 0; is_there(&rules[i]) && k < PEOPLE; k++) {
                if (strstr(rules[i].call, "ease") ||
                    strncmp(rules[i].call, "Observe", 7) == 0) {
                    attach();
                }
                bool ok =
                    check(&rules[i], &people[k], side.roles[role], is_signed);
                passed += ok;
                failed += !ok;
            }
        }
    }
    if (!method_is_absent(&side, method_find("RangeStream"))) {
        bool ok = check_change(argv[2], side.roles[side.member_count - 1]);
        passed += ok;
        failed += !ok;
    }
    printf("%d passed, %d failed\n", passed, failed);
    side_close(&side);
    return failed != 0;
}
