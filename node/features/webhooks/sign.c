/*
 * The headers of a POST follow the Standard Webhooks specification, for which
 * receivers have libraries in many languages:
 *
 *   webhook-id         the same for each repetition of a POST
 *   webhook-timestamp  seconds since 1970
 *   webhook-signature  v1, and the base64 of HMAC-SHA256 over
 *                      "ID.TIMESTAMP.BODY"; several are separated by blanks
 */
#include <inttypes.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdlib.h>
#include <strings.h>

#include "base/arena.h"
#include "base/text.h"
#include "internal.h"

#define SECRET_MARK "whsec_"

/* A POST contains everything since the previous one, so its end identifies it:
 * who has processed a POST with this id has all changes up to there. After a
 * restore the same revisions have other changes, and another mark. */
static const char *hook_id(const struct hook *h, struct arena *arena)
{
    const struct hooks_callbacks *callbacks = &h->all->callbacks;
    const struct hook_place *end = &h->next_place;
    bool has_gap = h->phase == HOOK_GAP || h->phase == HOOK_STATE;
    uint64_t mark =
        callbacks->mark(callbacks->ctx, has_gap ? h->gap_until : end->revision);
    const char *place =
        h->phase == HOOK_GAP ? arena_printf(arena, "gap-%" PRId64, h->gap_until)
        : h->phase == HOOK_STATE
            ? arena_printf(arena, "keys-%" PRId64 "-%" PRIu64, h->gap_until,
                           h->key_count + h->event_count)
        : end->is_whole
            ? arena_printf(arena, "%" PRId64, end->revision)
            : arena_printf(arena, "%" PRId64 "-%u", end->revision, end->index);
    return arena_printf(arena, "%s-%" PRId64 "-%s%s", h->name, h->id, place,
                        mark ? arena_printf(arena, "-h%" PRIx64, mark) : "");
}

static void hook_put_signature(struct slice text, struct slice key,
                               struct buf *out)
{
    uint8_t sum[EVP_MAX_MD_SIZE];
    unsigned size = 0;
    HMAC(EVP_sha256(), key.size ? (const void *)key.data : "", (int)key.size,
         text.data, text.size, sum, &size);
    buf_append_str(out, " v1,");
    text_base64(out, slice_of(sum, size));
}

/* The libraries decode a secret as base64, with or without its mark. Other
 * receivers use a secret without the mark as it is, so that gets both
 * signatures. */
static const char *hook_sign(const struct hook *h, const char *id,
                             struct slice secret, struct arena *arena)
{
    struct buf key = BUF_INIT(SIZE_MAX), text = BUF_INIT(SIZE_MAX);
    struct buf line = BUF_INIT(256);
    struct slice mark = slice_str(SECRET_MARK);
    bool has_mark = slice_starts(secret, mark);
    bool is_base64 =
        text_parse_base64(slice_from(secret, has_mark ? mark.size : 0), &key) ==
        0;
    buf_printf(&text, "%s.%" PRId64 ".", id, h->all->unix_s);
    buf_append_slice(&text, buf_slice(&h->body));
    buf_append_str(&line, "webhook-signature:");
    if (!has_mark || !is_base64) {
        hook_put_signature(buf_slice(&text), secret, &line);
    }
    if (is_base64) {
        hook_put_signature(buf_slice(&text), buf_slice(&key), &line);
    }
    const char *header = arena_strdup(arena, buf_text(&line));
    buf_release(&line);
    buf_release(&key);
    buf_release(&text);
    return header;
}

static bool hook_read_role(const struct hook *h, const char *end,
                           struct arena *arena, struct slice *ret)
{
    const struct hooks_callbacks *callbacks = &h->all->callbacks;
    const char *role = arena_printf(arena, HOOKS_PREFIX "%s%s", h->name, end);
    return callbacks->secret(callbacks->ctx, slice_str(role), ret);
}

/* Adds a header, unless the user has one of this name. */
static void hook_add_header(struct hooks_post *post, const char *line)
{
    size_t size = strcspn(line, ":") + 1, i = 0;
    while (post->headers[i] && strncasecmp(post->headers[i], line, size) != 0) {
        i++;
    }
    post->headers[i] = post->headers[i] ? post->headers[i] : line;
}

/* Returns NULL, or the reason why the POST cannot be sent. */
static const char *hook_fill_headers(const struct hook *h, struct arena *arena,
                                     struct hooks_post *post)
{
    const char *id = hook_id(h, arena);
    struct slice secret;
    if (h->row.has_headers) {
        char *lines = hook_read_role(h, HOOKS_HEADERS, arena, &secret)
                          ? arena_printf(arena, "%.*s", (int)secret.size,
                                         (const char *)secret.data)
                          : NULL;
        const char *url = strsep(&lines, "\n");
        if (!lines || strcmp(url, h->row.url) != 0 ||
            hooks_check_headers(lines)) {
            return "the headers for this URL are missing; set them with \"hook "
                   "set --header\"";
        }
        for (size_t i = 0; lines; i++) {
            post->headers[i] = strsep(&lines, "\n");
        }
    }
    hook_add_header(post, "Content-Type: application/json");
    hook_add_header(post, "User-Agent: cofre/" COFRE_VERSION);
    hook_add_header(post, arena_printf(arena, "webhook-id: %s", id));
    hook_add_header(post, arena_printf(arena, "webhook-timestamp: %" PRId64,
                                       h->all->unix_s));
    if (h->row.is_signed) {
        if (!hook_read_role(h, "", arena, &secret)) {
            return "the signing secret is missing; set it with \"hook set "
                   "--secret\"";
        }
        hook_add_header(post, hook_sign(h, id, secret, arena));
    }
    return NULL;
}

void hook_post(struct hook *h)
{
    const struct hooks_callbacks *callbacks = &h->all->callbacks;
    struct hooks_post post = {.url = h->row.url, .body = buf_slice(&h->body)};
    struct arena arena;
    arena_init(&arena);
    const char *why = hook_fill_headers(h, &arena, &post);
    if (why) {
        hook_fail(h, 0, mem_strdup(why));
    } else {
        h->is_posting = true;
        callbacks->post(callbacks->ctx, h, &post);
    }
    arena_release(&arena);
}
