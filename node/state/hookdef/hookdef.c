#include "hookdef.h"

#include <strings.h>

bool hooks_is_name(struct slice name)
{
    for (size_t i = 0; i < name.size; i++) {
        uint8_t b = name.data[i];
        bool is_letter = (b | 0x20) >= 'a' && (b | 0x20) <= 'z';
        if (!is_letter && !(b >= '0' && b <= '9') && b != '-' && b != '_') {
            return false;
        }
    }
    return name.size > 0 && name.size <= HOOKS_NAME_BYTES_MAX;
}

/* Headers that the node sets, or that concern the connection. */
static bool hooks_is_reserved_header(struct slice name)
{
    static const char *const names[] = {"connection",
                                        "content-length",
                                        "expect",
                                        "host",
                                        "te",
                                        "transfer-encoding",
                                        "upgrade",
                                        "webhook-id",
                                        "webhook-signature",
                                        "webhook-timestamp"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (strlen(names[i]) == name.size &&
            strncasecmp(names[i], (const char *)name.data, name.size) == 0) {
            return true;
        }
    }
    return false;
}

const char *hooks_check_headers(const char *lines)
{
    static const char token[] = "abcdefghijklmnopqrstuvwxyz0123456789"
                                "ABCDEFGHIJKLMNOPQRSTUVWXYZ!#$%&'*+-.^_`|~";
    if (strlen(lines) > HOOKS_OWN_HEADER_BYTES_MAX) {
        return "the headers exceed 16 KiB";
    }
    for (int count = 1;; count++) {
        size_t size = strspn(lines, token);
        if (size == 0 || lines[size] != ':') {
            return "a header must have the form \"Name: value\"";
        }
        if (hooks_is_reserved_header(slice_of(lines, size))) {
            return "a header is reserved and can be set only by the node";
        }
        if (count > HOOKS_OWN_HEADERS_MAX) {
            return "a hook can have at most 16 headers";
        }
        for (; *lines && *lines != '\n'; lines++) {
            if (((uint8_t)*lines < ' ' && *lines != '\t') || *lines == 0x7f) {
                return "a header contains a control character";
            }
        }
        if (*lines++ == '\0') {
            return NULL;
        }
    }
}
