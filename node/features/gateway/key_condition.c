/* Preconditions of requests (RFC 9110, section 13), and ETags. Pure. */
#include "base/http_date.h"
#include "base/text.h"
#include "key.h"

/* Proxies that compress a response append the coding to its ETag. */
static bool key_is_coding(const char *text, size_t size)
{
    static const char *const codings[] = {"", "-gzip", "-br", "-deflate",
                                          "-zstd"};
    for (size_t i = 0; i < sizeof codings / sizeof *codings; i++) {
        if (slice_eq_str(slice_of(text, size), codings[i])) {
            return true;
        }
    }
    return false;
}

/* Reads the revision in the text between the quotes of an ETag; -1: the ETag is
 * not one of ours. */
static int64_t key_revision_in(const char *text, size_t size)
{
    int64_t revision = 0;
    size_t n = 0;
    for (; n < size && text[n] >= '0' && text[n] <= '9'; n++) {
        if (__builtin_mul_overflow(revision, 10, &revision) ||
            __builtin_add_overflow(revision, text[n] - '0', &revision)) {
            return -1;
        }
    }
    return n && key_is_coding(text + n, size - n) ? revision : -1;
}

/* Reads one ETag, as in "17", W/"17" or 17, and moves `text` behind it. False:
 * it is malformed. */
static bool key_take_tag(const char **text, int64_t *ret_revision)
{
    const char *at = *text + (strncmp(*text, "W/", 2) == 0 ? 2 : 0);
    bool is_quoted = *at == '"';
    at += is_quoted;
    size_t size = strcspn(at, is_quoted ? "\"" : ", \t");
    bool is_padded = is_quoted && at[0] == '0' && at[1] >= '0' && at[1] <= '9';
    *ret_revision = is_padded ? -1 : key_revision_in(at, size);
    if (is_quoted ? at[size] != '"' : *ret_revision < 0) {
        return false;
    }
    *text = at + size + is_quoted;
    return true;
}

bool key_parse_position(const char *text, struct key_position *ret)
{
    struct key_position p = {0};
    if (*text == '"' || *text == 'W') {
        if (!key_take_tag(&text, &p.revision) || *text) {
            return false;
        }
    } else {
        size_t size = strcspn(text, "@");
        p.revision = key_revision_in(text, size);
        if (text[size] && text_parse_u64(text + size + 1, 16, &p.mark)) {
            return false;
        }
    }
    if (p.revision >= 0) {
        *ret = p;
    }
    return p.revision >= 0;
}

/* 1: the list has an ETag of this revision; 0: it has none; -1: it is
 * malformed. Weak ETags count, too, unlike in section 13.1.1: proxies weaken
 * them when they compress, and a revision still names one value. */
static int key_find_tag(const char *list, int64_t revision)
{
    int found = 0;
    if (strcmp(list, "*") == 0) {
        return revision > 0;
    }
    for (list += strspn(list, ", \t"); *list; list += strspn(list, ", \t")) {
        int64_t tag;
        if (!key_take_tag(&list, &tag) || !strchr(", \t", *list)) {
            return -1;
        }
        found |= tag == revision;
    }
    return found;
}

bool key_tags_add(struct arena *arena, const struct key_tags **to,
                  const char *line)
{
    struct key_tags *tags = arena_alloc(arena, sizeof *tags);
    *tags = (struct key_tags){arena_strdup(arena, line), *to};
    *to = tags;
    return key_find_tag(line, 0) >= 0;
}

static bool key_tags_match(const struct key_tags *tags, int64_t revision)
{
    while (tags && key_find_tag(tags->line, revision) != 1) {
        tags = tags->next;
    }
    return tags != NULL;
}

/* If-Range needs a strong validator (section 13.1.5). A date is none, since a
 * key can change twice within a second, and neither is the ETag of a
 * compressed response. */
static bool key_is_range_current(const char *tag, int64_t revision)
{
    size_t digits = *tag == '"' ? strspn(tag + 1, "0123456789") : 0;
    return digits && strcmp(tag + 1 + digits, "\"") == 0 &&
           key_revision_in(tag + 1, digits) == revision;
}

enum key_verdict key_evaluate(const struct key_conditions *c, bool is_read,
                              int64_t revision, int64_t time_s)
{
    int64_t date_s;
    if (c->match) {
        if (!key_tags_match(c->match, revision)) {
            return KEY_FAILED;
        }
    } else if (revision && http_date_parse(c->unmodified_since, &date_s) &&
               (time_s == 0 || time_s > date_s)) {
        return KEY_FAILED; /* without the time the key may have changed */
    }
    if (c->none_match) {
        if (key_tags_match(c->none_match, revision)) {
            return is_read ? KEY_NOT_MODIFIED : KEY_FAILED;
        }
    } else if (is_read && time_s &&
               http_date_parse(c->modified_since, &date_s) &&
               time_s <= date_s) {
        return KEY_NOT_MODIFIED;
    }
    return c->range && !key_is_range_current(c->range, revision)
               ? KEY_PROCEED_WHOLE
               : KEY_PROCEED;
}

bool key_has_conditions(const struct key_conditions *c)
{
    return c->match || c->none_match || c->unmodified_since;
}

bool key_needs_existence_only(const struct key_conditions *c)
{
    return c->match && key_find_tag(c->match->line, INT64_MAX) == 1 &&
           c->none_match == NULL;
}
