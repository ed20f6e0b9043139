/* Writes the file. */
#include "internal.h"

/* YAML limits a key without the ? indicator to 1024 characters. */
enum { SIMPLE_KEY_BYTES_MAX = 128 };

/* Escapes everything but ASCII, which keeps the text safe for a terminal. */
static void authfile_write_scalar(struct buf *out, struct slice s)
{
    if (!text_is_utf8(s)) {
        buf_append_str(out, "!!binary \"");
        text_base64(out, s);
        buf_append_byte(out, '"');
        return;
    }
    buf_append_byte(out, '"');
    for (size_t size; s.size; s = slice_from(s, size)) {
        int32_t c = text_utf8_decode(s, &size);
        if (c >= ' ' && c <= '~') {
            buf_printf(out, "%s%c", c == '"' || c == '\\' ? "\\" : "", c);
        } else {
            buf_printf(out, c > 0xffff ? "\\U%08x" : "\\u%04x", (unsigned)c);
        }
    }
    buf_append_byte(out, '"');
}

static void authfile_write_name(struct buf *out, const char *name)
{
    bool is_long = strlen(name) > SIMPLE_KEY_BYTES_MAX;
    buf_append_str(out, is_long ? "  ? " : "  ");
    authfile_write_scalar(out, slice_str(name));
    buf_append_str(out, is_long ? "\n  :\n" : ":\n");
}

static void authfile_write_user(struct buf *out, const struct authfile_user *u)
{
    authfile_write_name(out, u->name.text);
    if (u->login == AUTHFILE_HASH) {
        buf_append_str(out, "    password-hash: ");
        authfile_write_scalar(out, slice_str(u->secret));
        buf_append_byte(out, '\n');
    } else if (u->login == AUTHFILE_NO_PASSWORD) {
        buf_append_str(out, "    no-password: true\n");
    }
    for (size_t i = 0; i < u->role_count; i++) {
        buf_append_str(out, i ? ", " : "    roles: [");
        authfile_write_scalar(out, slice_str(u->roles[i].text));
    }
    buf_append_str(out, u->role_count ? "]\n" : "");
}

static void authfile_write_role(struct buf *out, const struct authfile_role *r)
{
    authfile_write_name(out, r->name.text);
    for (size_t i = 0; i < r->permission_count; i++) {
        const struct authfile_permission *p = &r->permissions[i];
        struct slice key, end;
        buf_printf(out,
                   "    - {access: %s, %s: ", authfile_access_names[p->access],
                   authfile_range_field(p, &key, &end));
        authfile_write_scalar(out, key);
        if (end.size) {
            buf_append_str(out, ", range-end: ");
            authfile_write_scalar(out, end);
        }
        buf_append_str(out, "}\n");
    }
}

void authfile_write(const struct authfile *f, struct buf *out)
{
    buf_append_str(out, "users:\n");
    for (size_t i = 0; i < f->user_count; i++) {
        authfile_write_user(out, &f->users[i]);
    }
    buf_append_str(out, "roles:\n");
    for (size_t i = 0; i < f->role_count; i++) {
        authfile_write_role(out, &f->roles[i]);
    }
}
