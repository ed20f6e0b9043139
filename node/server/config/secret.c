/* Settings as logs, pages and error messages may show them. */
#include <stdlib.h>

#include "base/mem.h"
#include "base/text.h"
#include "internal.h"

/* A password may contain a comma, so an item of a list ends only where the next
 * URL begins. */
char *config_without_logins(const char *value)
{
    struct buf out = BUF_INIT(SIZE_MAX);
    while (*value) {
        const char *host = strstr(value, "://");
        const char *next = host ? strstr(host + 3, "://") : NULL;
        const char *comma =
            next ? memrchr(host, ',', (size_t)(next - host)) : NULL;
        size_t size = comma ? (size_t)(comma - value) : strlen(value);
        char *item = mem_printf("%.*s", (int)size, value);
        char *shown = text_url_without_user(item);
        buf_append_str(&out, shown);
        free(shown);
        free(item);
        value += size;
    }
    return buf_detach_text(&out);
}

char *flag_shown_value(const struct flag *f, const char *value)
{
    return f == NULL || f->is_secret ? mem_strdup("(hidden)")
                                     : config_without_logins(value);
}

char *config_shown_arguments(int argc, char **argv)
{
    struct buf out = BUF_INIT(SIZE_MAX);
    const struct flag *before = NULL; /* its value is the next argument */
    buf_append_byte(&out, '[');
    text_json_string(&out, slice_str(argv[0]));
    for (int i = 1; i < argc; i++) {
        const char *word = argv[i];
        bool is_flag = before == NULL && word[0] == '-';
        size_t dashes = is_flag ? strspn(word, "-") : 0;
        size_t size = is_flag ? strcspn(word, "=") : 0;
        const struct flag *f =
            is_flag ? flag_find(word + dashes, size - dashes) : before;
        bool has_value = !is_flag || word[size];
        size += is_flag && has_value;
        char *value = has_value ? flag_shown_value(f, word + size) : NULL;
        char *shown = mem_printf("%.*s%s", (int)size, word, value ? value : "");
        buf_append_byte(&out, ',');
        text_json_string(&out, slice_str(shown));
        free(shown);
        free(value);
        before = f && !has_value && f->type != FLAG_BOOL ? f : NULL;
    }
    buf_append_byte(&out, ']');
    return buf_detach_text(&out);
}
