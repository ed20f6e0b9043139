/*
 * Finds the end of a JSON value, or the first error in it. A state machine for
 * RFC 8259 consumes one byte at a time, so that a value may arrive in parts,
 * and the use of stack does not depend on the input. The error texts are those
 * of Go's encoding/json, since clients show them to users.
 */
#include <stdio.h>

#include <stdlib.h>

#include "base/err.h"
#include "base/mem.h"
#include "pbjson.h"

enum state {
    BEGIN_VALUE,
    BEGIN_VALUE_OR_CLOSE, /* after [ */
    BEGIN_KEY_OR_CLOSE,   /* after { */
    BEGIN_KEY,            /* after a comma in an object */
    AFTER_KEY,
    AFTER_VALUE,
    IN_STRING,
    IN_ESCAPE,
    IN_HEX, /* 4 digits, counted in `hex` */
    IN_LITERAL,
    MINUS,
    ZERO,
    DIGITS,
    DOT,
    FRACTION,
    EXPONENT,
    EXPONENT_SIGN,
    EXPONENT_DIGITS,
};

struct pbjson_scanner {
    enum state state;
    uint32_t depth;
    uint32_t hex;
    bool is_key; /* the string being read is an object's key */
    bool is_over;
    const char *literal; /* rest of the literal that is being read */
    const char *literal_name;
    struct buf *why;
    /* The value begins at offset `start`, and the next byte is at `at`. */
    size_t start, at;
    uint8_t is_object[PBJSON_NESTING_MAX / 8 + 1]; /* one bit for each level */
};

static bool pbjson_scan_in_object(const struct pbjson_scanner *s)
{
    return s->depth && (s->is_object[s->depth / 8] >> (s->depth % 8) & 1);
}

/* Quotes a byte like Go's %q for characters. */
static void pbjson_scan_put_quoted(struct buf *b, uint8_t c)
{
    static const char plain[] = "\a\b\f\n\r\t\v\\'";
    static const char letters[] = "abfnrtv\\'";
    const char *at = c ? strchr(plain, c) : NULL;
    if (at) {
        buf_printf(b, "'\\%c'", letters[at - plain]);
    } else if (c < 0x20 || c == 0x7f) {
        buf_printf(b, "'\\x%02x'", c);
    } else if (c < 0x80) {
        buf_printf(b, "'%c'", c);
    } else if (c <= 0xa0 || c == 0xad) {
        buf_printf(b, "'\\u%04x'", c);
    } else { /* as a Latin-1 character */
        buf_printf(b, "'%c%c'", 0xc0 | c >> 6, 0x80 | (c & 0x3f));
    }
}

static int pbjson_scan_fail(struct pbjson_scanner *s, uint8_t c,
                            const char *where)
{
    buf_append_str(s->why, "invalid character ");
    pbjson_scan_put_quoted(s->why, c);
    buf_printf(s->why, " %s", where);
    return ERR_INVALID;
}

static int pbjson_scan_open_level(struct pbjson_scanner *s, bool is_object)
{
    if (s->depth == PBJSON_NESTING_MAX) {
        buf_append_str(s->why, "exceeded max depth");
        return ERR_INVALID;
    }
    s->depth++;
    uint8_t bit = (uint8_t)(1u << (s->depth % 8));
    uint8_t *at = &s->is_object[s->depth / 8];
    *at = (uint8_t)(is_object ? *at | bit : *at & ~bit);
    s->state = is_object ? BEGIN_KEY_OR_CLOSE : BEGIN_VALUE_OR_CLOSE;
    return 0;
}

static void pbjson_scan_end_value(struct pbjson_scanner *s)
{
    s->state = AFTER_VALUE;
    s->is_over = s->depth == 0;
}

static void pbjson_scan_close_level(struct pbjson_scanner *s)
{
    s->depth--;
    pbjson_scan_end_value(s);
}

static int pbjson_scan_begin_literal(struct pbjson_scanner *s, const char *name)
{
    s->literal_name = name;
    s->literal = name + 1;
    s->state = IN_LITERAL;
    return 0;
}

static int pbjson_scan_begin_value(struct pbjson_scanner *s, uint8_t c)
{
    switch (c) {
    case '{':
        return pbjson_scan_open_level(s, true);
    case '[':
        return pbjson_scan_open_level(s, false);
    case '"':
        s->is_key = false;
        s->state = IN_STRING;
        return 0;
    case '-':
        s->state = MINUS;
        return 0;
    case '0':
        s->state = ZERO;
        return 0;
    case 't':
        return pbjson_scan_begin_literal(s, "true");
    case 'f':
        return pbjson_scan_begin_literal(s, "false");
    case 'n':
        return pbjson_scan_begin_literal(s, "null");
    default:
        if (c >= '1' && c <= '9') {
            s->state = DIGITS;
            return 0;
        }
        return pbjson_scan_fail(s, c, "looking for beginning of value");
    }
}

static int pbjson_scan_begin_key(struct pbjson_scanner *s, uint8_t c,
                                 bool may_close)
{
    if (c == '}' && may_close) {
        pbjson_scan_close_level(s);
        return 0;
    }
    if (c != '"') {
        return pbjson_scan_fail(s, c,
                                "looking for beginning of object key string");
    }
    s->is_key = true;
    s->state = IN_STRING;
    return 0;
}

static int pbjson_scan_after_value(struct pbjson_scanner *s, uint8_t c)
{
    bool is_object = pbjson_scan_in_object(s);
    if (c == ',') {
        s->state = is_object ? BEGIN_KEY : BEGIN_VALUE;
    } else if (c == (is_object ? '}' : ']')) {
        pbjson_scan_close_level(s);
    } else {
        return pbjson_scan_fail(s, c,
                                is_object ? "after object key:value pair"
                                          : "after array element");
    }
    return 0;
}

static int pbjson_scan_in_string(struct pbjson_scanner *s, uint8_t c)
{
    if (c == '"') {
        if (s->is_key) {
            s->state = AFTER_KEY;
        } else {
            pbjson_scan_end_value(s);
        }
    } else if (c == '\\') {
        s->state = IN_ESCAPE;
    } else if (c < 0x20) {
        return pbjson_scan_fail(s, c, "in string literal");
    }
    return 0;
}

static int pbjson_scan_in_escape(struct pbjson_scanner *s, uint8_t c)
{
    if (c == 'u') {
        s->hex = 0;
        s->state = IN_HEX;
    } else if (c && strchr("\"\\/bfnrt", c)) {
        s->state = IN_STRING;
    } else {
        return pbjson_scan_fail(s, c, "in string escape code");
    }
    return 0;
}

static int pbjson_scan_in_hex(struct pbjson_scanner *s, uint8_t c)
{
    bool is_hex = (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f') ||
                  (c >= 'A' && c <= 'F');
    if (!is_hex) {
        return pbjson_scan_fail(s, c, "in \\u hexadecimal character escape");
    }
    if (++s->hex == 4) {
        s->state = IN_STRING;
    }
    return 0;
}

static int pbjson_scan_in_literal(struct pbjson_scanner *s, uint8_t c)
{
    if (c != (uint8_t)*s->literal) {
        char where[64];
        snprintf(where, sizeof where, "in literal %s (expecting '%c')",
                 s->literal_name, *s->literal);
        return pbjson_scan_fail(s, c, where);
    }
    if (*++s->literal == '\0') {
        pbjson_scan_end_value(s);
    }
    return 0;
}

static bool pbjson_scan_is_blank(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

static bool pbjson_scan_is_digit(uint8_t c)
{
    return c >= '0' && c <= '9';
}

/* 1: the number is complete, and the byte is not part of it. */
static int pbjson_scan_in_number(struct pbjson_scanner *s, uint8_t c)
{
    switch (s->state) {
    case MINUS:
        if (!pbjson_scan_is_digit(c)) {
            return pbjson_scan_fail(s, c, "in numeric literal");
        }
        s->state = c == '0' ? ZERO : DIGITS;
        return 0;
    case DOT:
        if (!pbjson_scan_is_digit(c)) {
            return pbjson_scan_fail(s, c,
                                    "after decimal point in numeric literal");
        }
        s->state = FRACTION;
        return 0;
    case EXPONENT:
        if (c == '+' || c == '-') {
            s->state = EXPONENT_SIGN;
            return 0;
        }
        /* fall through */
    case EXPONENT_SIGN:
        if (!pbjson_scan_is_digit(c)) {
            return pbjson_scan_fail(s, c, "in exponent of numeric literal");
        }
        s->state = EXPONENT_DIGITS;
        return 0;
    default:
        break;
    }
    if (pbjson_scan_is_digit(c) && s->state != ZERO) {
        return 0;
    }
    if (c == '.' && (s->state == ZERO || s->state == DIGITS)) {
        s->state = DOT;
        return 0;
    }
    if ((c == 'e' || c == 'E') && s->state != EXPONENT_DIGITS) {
        s->state = EXPONENT;
        return 0;
    }
    return 1;
}

/* 0: the byte is consumed; 1: the value ended before this byte. */
static int pbjson_scan_step(struct pbjson_scanner *s, uint8_t c)
{
    if (s->state >= MINUS) {
        int rc = pbjson_scan_in_number(s, c);
        if (rc != 1) {
            return rc;
        }
        pbjson_scan_end_value(s);
        if (s->is_over) {
            return 1;
        }
    }
    if (s->state < IN_STRING && pbjson_scan_is_blank(c)) {
        return 0;
    }
    switch (s->state) {
    case BEGIN_VALUE_OR_CLOSE:
        if (c == ']') {
            pbjson_scan_close_level(s);
            return 0;
        }
        return pbjson_scan_begin_value(s, c);
    case BEGIN_VALUE:
        return pbjson_scan_begin_value(s, c);
    case BEGIN_KEY_OR_CLOSE:
    case BEGIN_KEY:
        return pbjson_scan_begin_key(s, c, s->state == BEGIN_KEY_OR_CLOSE);
    case AFTER_KEY:
        if (c != ':') {
            return pbjson_scan_fail(s, c, "after object key");
        }
        s->state = BEGIN_VALUE;
        return 0;
    case AFTER_VALUE:
        return pbjson_scan_after_value(s, c);
    case IN_STRING:
        return pbjson_scan_in_string(s, c);
    case IN_ESCAPE:
        return pbjson_scan_in_escape(s, c);
    case IN_HEX:
        return pbjson_scan_in_hex(s, c);
    default:
        return pbjson_scan_in_literal(s, c);
    }
}

static bool pbjson_scan_is_complete_number(const struct pbjson_scanner *s)
{
    return s->depth == 0 &&
           (s->state == ZERO || s->state == DIGITS || s->state == FRACTION ||
            s->state == EXPONENT_DIGITS);
}

static int pbjson_scan_on(struct pbjson_scanner *s, struct slice text,
                          bool is_end, struct slice *ret_value,
                          size_t *ret_next)
{
    while (s->at == s->start && s->at < text.size &&
           pbjson_scan_is_blank(text.data[s->at])) {
        s->start = ++s->at;
    }
    for (; s->at < text.size && !s->is_over; s->at++) {
        int rc = pbjson_scan_step(s, text.data[s->at]);
        if (rc < 0) {
            return rc;
        }
        if (rc == 1) {
            break;
        }
    }
    bool is_cut = is_end && s->at > s->start;
    if (s->is_over || (is_cut && pbjson_scan_is_complete_number(s))) {
        *ret_value = slice_of(text.data + s->start, s->at - s->start);
        *ret_next = s->at;
        return 1;
    }
    if (is_cut) {
        buf_append_str(s->why, "unexpected EOF");
        return ERR_INVALID;
    }
    return 0;
}

int pbjson_scan(struct slice text, bool is_end, struct slice *ret_value,
                size_t *ret_next, struct buf *why)
{
    struct pbjson_scanner s = {.state = BEGIN_VALUE, .why = why};
    return pbjson_scan_on(&s, text, is_end, ret_value, ret_next);
}

int pbjson_scan_more(struct pbjson_scanner **kept, struct slice text,
                     bool is_end, struct slice *ret_value, size_t *ret_next,
                     struct buf *why)
{
    struct pbjson_scanner s =
        *kept ? **kept : (struct pbjson_scanner){.state = BEGIN_VALUE};
    s.why = why;
    int rc = pbjson_scan_on(&s, text, is_end, ret_value, ret_next);
    free(*kept);
    *kept = rc == 0 && text.size ? mem_dup(&s, sizeof s) : NULL;
    return rc;
}
