/* Files of keys and values: what export writes, and what people have. */
#include "../test.h"

#include <stdlib.h>

#include "base/err.h"
#include "base/rng.h"
#include "base/text.h"
#include "cli/formats/pairs.h"

enum { ROUNDS = 2000, KEYS_MAX = 8, TEXT_MAX = 1200 };

/* ---- export, then import ---- */

/* Characters that YAML treats in a special way, and random bytes. */
static struct slice some_text(struct rng *rng, uint8_t *to)
{
    static const char *const parts[] = {
        "a",       "B/c",        "1",    ":",  ": ",       "#",  " #",
        "- ",      "\n",         "\n",   "  ", "\t",       "\r", "\r\n",
        "'",       "\"",         "\\",   "|",  "\xc2\x85", "~",  "\xe2\x80\xa8",
        "/",       "/",          "a/",   "<<", "=",        "!",  "&",
        "header/", "cluster_id", "true", "%",  "@",        "{",  "\xef\xbb\xbf",
        "\xc3\xa9"};
    size_t size = 0;
    for (uint64_t n = rng_below(rng, 8); n; n--) {
        const char *part = parts[rng_below(rng, sizeof parts / sizeof *parts)];
        memcpy(to + size, part, strlen(part));
        size += strlen(part);
    }
    if (rng_below(rng, 10) == 0) {
        to[size++] = (uint8_t)rng_below(rng, 256);
    }
    return slice_of(to, size);
}

static int by_key(const void *a, const void *b)
{
    return slice_cmp(((const struct pair *)a)->key,
                     ((const struct pair *)b)->key);
}

/* Sorted pairs, many of whose keys begin with another key. */
static size_t some_pairs(struct rng *rng, struct arena *a, struct pair *list)
{
    size_t count = 0;
    for (uint64_t n = rng_below(rng, KEYS_MAX + 1); n; n--) {
        uint8_t *key = arena_alloc(a, TEXT_MAX * KEYS_MAX);
        size_t size = 0;
        if (count && rng_below(rng, 2)) {
            struct slice other = list[rng_below(rng, count)].key;
            memcpy(key, other.data, size = other.size);
        } else if (rng_below(rng, 20) == 0) {
            memset(key, rng_below(rng, 2) ? 'k' : '/', size = 1100);
        }
        size += some_text(rng, key + size).size;
        struct pair p = {slice_of(key, size),
                         some_text(rng, arena_alloc(a, TEXT_MAX))};
        if (size && !bsearch(&p, list, count, sizeof p, by_key)) {
            list[count++] = p;
            qsort(list, count, sizeof p, by_key);
        }
    }
    return count;
}

static void check_round_trip(const struct pair *list, size_t count,
                             enum pairs_format format, bool is_nested)
{
    struct buf text = BUF_INIT(SIZE_MAX);
    struct pair written[KEYS_MAX];
    struct pairs read;
    size_t n = 0;
    struct pairs_writer *w = pairs_writer_new(&text, format, is_nested);
    for (size_t i = 0; i < count; i++) {
        bool is_text = text_is_utf8(list[i].key) && text_is_utf8(list[i].value);
        int err = pairs_write(w, list[i].key, list[i].value);
        assert_int_equal(err,
                         is_text || format == PAIRS_YAML ? 0 : ERR_INVALID);
        written[n] = list[i];
        n += err == 0;
    }
    pairs_writer_end(w);
    int err = pairs_read(&text, "-", PAIRS_ANY, &read);
    bool is_same = err == 0 && read.count == n;
    for (size_t i = 0; i < n && is_same; i++) {
        is_same = slice_eq(read.list[i].key, written[i].key) &&
                  slice_eq(read.list[i].value, written[i].value);
    }
    if (!is_same) {
        fail_msg("%s\n%s", err ? read.why : "other pairs", buf_text(&text));
    }
    pairs_release(&read);
    buf_release(&text);
}

static void any_keys_come_back(void **state)
{
    struct rng rng = {.state = 7};
    for (int i = 0; i < ROUNDS; i++) {
        struct arena arena;
        struct pair list[KEYS_MAX];
        arena_init(&arena);
        size_t count = some_pairs(&rng, &arena, list);
        for (int options = 0; options < 4; options++) {
            check_round_trip(list, count, options & 1 ? PAIRS_JSON : PAIRS_YAML,
                             options & 2);
        }
        arena_release(&arena);
    }
}

/* ---- files ---- */

/* `expected`: "key=value;" for each pair, and then a part of the notes; or "!"
 * and a part of the reason for refusing the file. */
static void check_file(const char *path, struct slice bytes,
                       const char *expected)
{
    struct buf text = BUF_INIT(SIZE_MAX), got = BUF_INIT(SIZE_MAX);
    struct pairs read;
    buf_append_slice(&text, bytes);
    int err = pairs_read(&text, path, PAIRS_ANY, &read);
    for (size_t i = 0; err == 0 && i < read.count; i++) {
        buf_append_slice(&got, read.list[i].key);
        buf_append_byte(&got, '=');
        buf_append_slice(&got, read.list[i].value);
        buf_append_byte(&got, ';');
    }
    bool is_right = err ? *expected == '!' && strstr(read.why, expected + 1)
                        : slice_starts(slice_str(expected), buf_slice(&got));
    if (is_right && err == 0) {
        const char *note = expected + got.size;
        is_right = *note ? strstr(buf_text(&read.notes), note) != NULL
                         : read.notes.size == 0;
    }
    if (!is_right) {
        fail_msg("%s: %.*s\nexpected %s\ngot %s%s", path, (int)bytes.size,
                 bytes.data, expected, err ? read.why : buf_text(&got),
                 buf_text(&read.notes));
    }
    pairs_release(&read);
    buf_release(&text);
    buf_release(&got);
}

static void append_unit(struct buf *out, int32_t unit, bool is_big_endian)
{
    buf_append_byte(out, (uint8_t)(is_big_endian ? unit >> 8 : unit));
    buf_append_byte(out, (uint8_t)(is_big_endian ? unit : unit >> 8));
}

enum encoding { PLAIN, WITH_MARK, UTF16_LITTLE, UTF16_BIG, ENCODINGS };

static void save_as(struct slice s, enum encoding encoding,
                    const char *line_end, struct buf *out)
{
    struct buf utf8 = BUF_INIT(SIZE_MAX);
    size_t size;
    buf_append_str(&utf8, encoding == PLAIN ? "" : "\xef\xbb\xbf");
    for (size_t i = 0; i < s.size; i++) {
        buf_append_slice(&utf8, s.data[i] == '\n' ? slice_str(line_end)
                                                  : slice_of(s.data + i, 1));
    }
    for (s = buf_slice(&utf8); s.size; s = slice_from(s, size)) {
        int32_t c = text_utf8_decode(s, &size);
        if (encoding < UTF16_LITTLE) {
            buf_append(out, s.data, size);
        } else if (c > 0xffff) {
            append_unit(out, 0xd7c0 + (c >> 10), encoding == UTF16_BIG);
            append_unit(out, 0xdc00 + (c & 0x3ff), encoding == UTF16_BIG);
        } else {
            append_unit(out, c < 0 ? 0xd800 : c, encoding == UTF16_BIG);
        }
    }
    buf_release(&utf8);
}

#define HEADER \
    "{\"header\":{\"cluster_id\":14841639068965178418,\"revision\":9}"

static const char *const files[][3] = {
    /* YAML */
    {"-", "b: 2\na: yes\n", "a=yes;b=2;"},
    {"-", "# port=1\n---\na:\nb: |\n  one\n  two\n", "a=;b=one\ntwo\n;"},
    {"-", "a: !!binary aGk=\nb: !!str 1\nc: x=y # note\n", "a=hi;b=1;c=x=y;"},
    {"A.YML", "app:\n    db: {port: 05432}\n    clé: 🔑\n",
     "app/clé=🔑;app/db/port=05432;"},
    {"-", "app/:\n  a: 1\n", "app/a=1;"},
    {"-", "s:\n- url: x\n- [y, z]\n", "s/0/url=x;s/1/0=y;s/1/1=z;"},
    {"-", "a: 1\nb: []\n", "a=1;line 2: \"b\" has no entries"},
    {"-", "a: &n 5\nb: *n\nc: &m {x: 1}\nd: *m\n", "a=5;b=5;c/x=1;d/x=1;"},
    {"-",
     "a: &a {x: 1, y: {p: 1}}\nb: &b {x: 2, z: 2}\nc:\n  <<: [*a, *b]\n  y: "
     "{q: 3}\n",
     "a/x=1;a/y/p=1;b/x=2;b/z=2;c/x=1;c/y/q=3;c/z=2;"},
    {"-", "a: # nothing\nb: #also nothing\n  c: 1\n", "a=;b/c=1;"},
    {"-", "a: 1\npw: !Passw0rd\n",
     "!line 2: in YAML, ! starts a tag; put the value in quotes"},
    {"-", "pw: !secret db\n", "!in quotes"},
    {"-", "pw: ! db\n", "!in quotes"},
    {"-", "a: 1\npw: &Passw0rd\nb: 2\n",
     "a=1;b=2;pw=;line 2: \"pw\" has an unused anchor"},
    {"-", "pw: &Pass w0rd\n", "pw=w0rd;use quotes"},
    {"-", "&k a: &v b\n*v : *k\n", "a=b;b=a;"},
    {"-", "a: &a [1]\n*a : 2\n", "!line 2: a key must be a string"},
    {"-", "db:\n  <<: {port: 80, o: {x: 1}}\n  o: 2\n", "db/o=2;db/port=80;"},
    {"-", "<<: [{a: 1}, {}, {<<: {a: 2, b: 2}}]\n", "a=1;b=2;"},
    {"-", "a: &a\n  <<: &m {x: &x 1, y: 2}\n  x: 3\nb: *a\nc: *m\nd: *x\n",
     "a/x=3;a/y=2;b/x=3;b/y=2;c/x=1;c/y=2;d=1;"},
    {"-", "<<: {a: 1, a: 2}\n", "!duplicate key"},
    {"-", "a: {<<: 1}\n", "!<< accepts"},
    {"-", "a: !!set {x}\nb: !!omap [y: 1]\n", "a/x=;b/0/y=1;is empty"},
    {"-", "pw: *Passw0rd\n", "!in quotes"},
    {"-", "pw: {Passw0rd}\n", "pw/Passw0rd=;{ starts a mapping"},
    {"-", "pw: @Passw0rd\n", "!in quotes"},
    {"-", "pw: {{ secret }}\n", "!quote keys and values"},
    {"-", "é: 1\ncôr:  #ff0000\n",
     "côr=;é=1;line 2: \"côr\" is empty because # starts a comment"},
    {"-", "a: &a {b: *a}\n", "!has no matching anchor"},
    {"-", "a:\n\tb: 1\n",
     "!line 2: found character that cannot start any token in column 1; indent "
     "with spaces"},
    {"-", "a/b: 1\na:\n  b: 2\n",
     "!line 3: duplicate key \"a/b\", also defined on line 1"},
    {"-", "- a\n", "!not a list"},
    {"-", "just text\n", "!parsed as yaml; --format accepts yaml, json, env"},
    {"-", "a: 1\nb: 'x\nc: 2\n", "!starts on line 2"},
    {"-", "a: !!binary \"***\"\n", "!base64"},
    {"-", "a: 1\nb: 2\nc: caf\xe9\n", "!line 3, column 7: invalid UTF-8 byte"},
    {"-", "a: 1\nb: é\001\n", "!line 2, column 5: control characters"},
    {"-", "a: 1\nb: |\n  tex\n@ the export failed here\n", "!line 4"},
    {"-", "a:\n\u00a0b: 1\n", "a=;\u00a0b=1;non-breaking"},
    /* empty input */
    {"-", "", "!the input is empty"},
    {"a.env", "\n# nothing\n", "!the input is empty"},
    {"-", "---\n", "!the input is empty"},
    {"-", "{}\n", ""},
    /* JSON */
    {"-", "{\"a\": \"x\", \"b\": 1.10, \"c\":12345678901234567890123}",
     "a=x;b=1.10;c=12345678901234567890123;"},
    {"a.json",
     "\n{\n\t\"a\" : {\"b\": [true, "
     "null]},\n\t\"c\":\"\\ud83d\\ude00\\/\"\n}\n",
     "a/b/0=true;a/b/1=null;c=😀/;"},
    {"-", "{\"a\": {}, \"b\": 1}", "b=1;\"a\" has no entries"},
    {"-", "{\"header\": {\"cluster_id\": \"1\"}, \"kvs\": \"2\"}",
     "header/cluster_id=1;kvs=2;"},
    {"-", "{\n  \"a\": 5432 // the port\n}\n",
     "!line 2, column 13: expected ',' or '}'; JSON does not allow comments"},
    {"a.json", "// settings\n{}", "!JSON does not allow comments"},
    {"-", "{\"a\": 1,\n}",
     "!line 2, column 1: JSON does not allow a trailing comma"},
    {"-", "{\"a\": [1,]}", "!column 10: JSON does not allow a trailing comma"},
    {"-", "{\n\"a\": \"C:\\dir\"}", "!line 2, column 10: invalid escape"},
    {"-", "{\"a\": 1", "!reached the end of the input"},
    {"-", "{\"a\": 1}\n{\"b\": 2}", "!line 2, column 1: expected the end"},
    {"-", "{\"a\": 1,\n\"a\": 2}", "!line 2: duplicate key \"a\""},
    /* Consul */
    {"kv.json",
     "[\n\t{\n\t\t\"key\": \"a/\",\n\t\t\"flags\": 0,\n\t\t\"value\": "
     "\"\"\n\t},\n{\"key\":\"a/"
     "b\",\"flags\":18446744073709551615,\"value\":\"aGk=\"}]",
     "a/=;a/b=hi;line 7: \"a/b\" has flags"},
    {"-", "[{\"LockIndex\":0,\"Key\":\"a\",\"Flags\":0,\"Value\":null}]",
     "a=;"},
    {"-", "[]", ""},
    {"-", "[{\"key\":\"a\",\"value\":\"blue\"}]", "!consul kv export"},
    {"-", "[1]", "!consul kv export"},
    /* etcdctl, and the JSON gateway */
    {"-",
     HEADER
     ",\"kvs\":[{\"key\":\"YQ==\",\"version\":1,\"value\":\"aGk=\"},{\"key\":"
     "\"Yg==\"},{\"key\":\"Yw==\",\"lease\":7587}],\"count\":3}\n",
     "a=hi;b=;\"c\" is skipped"},
    {"-",
     "{\"header\":{\"cluster_id\":\"1\"},\"kvs\":[{\"key\":\"YQ==\",\"value\":"
     "\"aGk=\"}],\"count\":\"1\"}",
     "a=hi;"},
    {"-",
     "{\"more\":false,\"kvs\":[{\"key\":\"YQ==\",\"value\":\"aGk=\"}],"
     "\"header\":{\"cluster_id\":1}}",
     "a=hi;"},
    {"-", "{\"kvs\":[{\"key\":\"YQ==\"}]}", "kvs/0/key=YQ==;"},
    {"-", HEADER "}", ""},
    {"-", HEADER ",\"kvs\":[{\"key\":\"YQ==\"}],\"count\":1}", "!--keys-only"},
    {"-",
     HEADER ",\"kvs\":[{\"key\":\"YQ==\",\"value\":\"aGk=\"}],\"more\":true}",
     "!--limit"},
    {"-", HEADER ",\"members\":[]}", "!no such field"},
    /* .env */
    {".env", "# c\n\n  export A = b c  # note\nB=#x#y\nC=\nE=a=b",
     "A=b c;B=#x#y;C=;E=a=b;"},
    {"x/.env.local", "A='$x \\n\"'\nB=\"a\\n\\\"\\$b\\d #\" # c\nC=\"1\n2\"\n",
     "A=$x \\n\";B=a\n\"$b\\d #;C=1\n2;line 2: \"B\" is parsed as in Docker "
     "Compose"},
    {"a.env", "J={\"a\": \"b#c\"}\nexport=1\n",
     "J={\"a\": \"b#c\"};export=1;a shell would"},
    {".env", "A=1\nURL=http://${HOST}/\n",
     "A=1;URL=http://${HOST}/;line 2: \"URL\" is stored literally"},
    {".env", "A=1\nB='x\nC=2\n", "!line 2, column 3: unterminated quote"},
    {".env", "A=\"x\"y\n", "!unexpected text after"},
    {".env", "COLOR = #f00\n", "COLOR=#f00;"},
    {".env", "A=\"1\n\"\nB C\n", "!line 3: expected NAME=VALUE"},
    {".env", "A=3\nB=1\nA=2\nA=1\n",
     "A=1;B=1;line 4: \"A\" is set again, overriding the value on line 3"},
    {".env", "A='1' A=2\n", "!duplicate key"},
    {".env", "A='1' B=\"\\\\\\$\"\nC: x=y\nD:2\n", "A=1;B=\\$;C=x=y;D=2;"},
    {".env", "A=1\nexport B\n", "A=1;line 2: \"B\" has no ="},
    {".env", "A=pa$$\n", "A=pa$$;$ is not expanded"},
    /* .env that a shell reads differently */
    {".env", "A=p\\&ss\n", "A=p\\&ss;a shell would"},
    {".env", "A=--name=\"x\"\n", "A=--name=\"x\";a shell would"},
    {".env", "A=b c\n", "A=b c;a shell would"},
    {".env", "A=~/x\n", "A=~/x;a shell would"},
    {".env", "A= 'b'\n", "A=b;a shell would"},
    {".env", "A='b'#c\n", "A=b;a shell would"},
    {".env", "A='it\\'s \\\\'\n", "A=it's \\\\;a shell would"},
    {".env", "A=\"1\\\n2\"\n", "A=1\\\n2;a shell would"},
    {".env", "A=\"a\\`b\"\n", "A=a\\`b;a shell would"},
    {".env", "A=\"\\a\\b\\f\\v\\0101\\0351\"\n", "A=\a\b\f\vAé;a shell would"},
    /* .env that Compose reads differently */
    {".env", "A= # none\n", "A=;differently by Docker Compose"},
    {".env", "A=1\t# one\n", "A=1;differently by Docker Compose"},
    {".env", "A='C:\\'\nB='x'\n", "A=C:\\;B=x;differently by Docker Compose"},
    {".env", "A=\"\\012\"\n", "A=\\012;differently by Docker Compose"},
    {".env", "A='it'\\''s'\nB='x'\n", "A=it's;B=x;differently by Docker"},
    {".env", "A='it'\"'\"'s' # c\n", "A=it's;differently by Docker"},
    {".env", "A=''\\''a\n'\\'\n", "A='a\n';differently by Docker"},
    {".env", "A='it'\\''s\n", "!unexpected text after"},
    {".env", "A='it''s'\n", "!unexpected text after"},
    {".env", "Log:Level=1\n", "Log:Level=1;differently by Docker Compose"},
    {".env", "=1\n", "!a key is empty"},
    /* .properties */
    {"a.properties", "! c \\\n# c\ndb.url = jdbc:x # y\n b:2\nc 3\nd\n",
     "b=2;c=3;d=;db.url=jdbc:x # y;"},
    {"a.properties",
     "a\\ b\\:=1, \\\n    2\\\\\nc=\\u00e9\\ud83d\\ude00\\t\"\nd=\\",
     "a b:=1, 2\\;c=é😀\t\";d=;"},
    {"a.properties", "a=C:\\dir\n", "a=C:dir;has a backslash that is dropped"},
    {"a.properties", "a=\"1\"\n", "a=\"1\";keeps its quotes"},
    {"a.properties", "a=1 \n", "a=1 ;ends with whitespace"},
    {"a.properties", "a=\\\n 1\nb=C:\\users\n",
     "!line 3: \\u must be followed by"},
    {"a.properties", "a=\\ud83d\n", "!\\u must be followed by"},
    {"a.properties", "a=1\nb=S\xe3o\n",
     "!line 2, column 4: invalid UTF-8 byte"},
    {"a.properties", "a=2\na:1\n", "a=1;line 2: \"a\" is set again"},
    {"a.properties", "a=1\n\\\n# c\n", "a=1;"},
    /* text from web pages */
    {"a.yaml", "```yaml\na: 1\n```\n",
     "!line 1: this is a Markdown code fence"},
    {"a.yaml", "Try this\n~~~\na: 1\n", "!line 2 is a Markdown code fence"},
    {"a.json", "{\"a\": 1}\n```\n", "!line 2: this is a Markdown"},
    {".env", "```sh\nA=1\n```\n", "!line 1: this is a Markdown"},
    {"a.properties", "a=1\n  ```\n", "!line 2: this is a Markdown"},
    {"-", "A=1\n```\n", "!line 2: this is a Markdown"},
    {"-", "a: |\n  ```\n", "a=```\n;"},
    {"-", "a:\u00a01\nb: 2\n", "!line 1 has a non-breaking space"},
    {"-", "a: 1\nb:\u00a02\nc: 3\n", "!line 2 has a non-breaking space"},
    {"-", "a:\n  b:\u00a02\n", "a=b:\u00a02;non-breaking space after a colon"},
    {"-", "{\"a\":\u00a01}", "!line 1 has a non-breaking space"},
    {".env", "A\u00a0=\u00a01\u00a0\n", "A=1;non-breaking"},
    {"a.properties", "a=\u00a01\n", "a=\u00a01;non-breaking"},
    /* NAME=VALUE without an extension */
    {"-", "A=1\nA=2\n", "A=2;is set again"},
    {"-", "A=1\nURL=http://h:1/\n", "A=1;URL=http://h:1/;"},
    {"-", "export A='1'\n", "A=1;"},
    {"-", "A=1\nB=\"2\"\n",
     "!line 2: the file parses differently as .env and as .properties; specify "
     "--format env or --format properties"},
};

/* Each file in each encoding, with each kind of line end. */
static void files_as_people_save_them(void **state)
{
    static const char *const line_ends[] = {"\n", "\r\n", "\r"};
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        for (int form = 0; form < 3 * ENCODINGS; form++) {
            struct buf saved = BUF_INIT(SIZE_MAX);
            save_as(slice_str(files[i][1]), form / 3, line_ends[form % 3],
                    &saved);
            check_file(files[i][0], buf_slice(&saved), files[i][2]);
            buf_release(&saved);
        }
    }
    check_file("-", slice_of("a\0:\0 \0b\0", 8),
               "!UTF-16 without a byte order mark");
}

static void limits(void **state)
{
    struct buf text = BUF_INIT(SIZE_MAX);
    for (int i = 0; i <= PAIRS_DEPTH_MAX + 1; i++) {
        buf_append_str(&text, "{\"a\":");
    }
    check_file("a.json", buf_slice(&text), "!deeper than 64 levels");
    buf_append_str(&text, " 1");
    for (int i = 0; i <= PAIRS_DEPTH_MAX + 1; i++) {
        buf_append_byte(&text, '}');
    }
    check_file("a.yaml", buf_slice(&text), "!deeper than 64 levels");
    text.size = 0;
    for (int i = 0; i <= PAIRS_DEPTH_MAX + 1; i++) {
        buf_append_str(&text, "{<<: ");
    }
    buf_append_str(&text, "{}");
    for (int i = 0; i <= PAIRS_DEPTH_MAX + 1; i++) {
        buf_append_byte(&text, '}');
    }
    check_file("a.yaml", buf_slice(&text), "!deeper than 64 levels");
    text.size = 0;
    buf_printf(&text, "k0: &k0 %01000d\n", 0);
    for (int i = 0; i < 40; i++) {
        buf_printf(&text, "k%d: &k%d [*k%d, *k%d]\n", i + 1, i + 1, i, i);
    }
    check_file("-", buf_slice(&text), "!times the size of the file");
    buf_release(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_keys_come_back),
        cmocka_unit_test(files_as_people_save_them), cmocka_unit_test(limits)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
