# Generates manual pages from a public header; used with roff.awk. Variables: folder,
# heading (the end of the .TH line), include (the header's name). A section begins with
# "/* ---- TITLE ----" and becomes the page of its first function. A comment belongs to
# the declarations below it, up to the next comment or empty line; a comment at the end of
# a line belongs to that line. Indented text in a comment is an example. Prints "PAGE
# TITLE", and "PAGE = FUNCTION" for each additional function. With is_overview it prints the
# header's first comment.

function add(text) { body = body text "\n" }
# Adds a gap between paragraphs, but not after a heading.
function add_gap() {
    if (body != "" && body !~ /\.(PP|TP|TQ)\n$/) add(".PP")
}

function emphasized(text,  done) {
    text = plain(text)
    while (match(text, /cofre_[a-z_]+\(\)/)) {
        done = done substr(text, 1, RSTART - 1) "\\fB" \
            substr(text, RSTART, RLENGTH - 2) "\\fR()"
        text = substr(text, RSTART + RLENGTH)
    }
    text = done text
    while (match(text, /`[^`]+`/))
        text = substr(text, 1, RSTART - 1) "\\fI" \
            substr(text, RSTART + 1, RLENGTH - 2) "\\fR" substr(text, RSTART + RLENGTH)
    return text
}

function add_prose(text,  n, i, word, row) {
    n = split(text, word, " ")
    for (i = 1; i <= n; i++) {
        if (length(row word[i]) > 60) {
            add(emphasized(row))
            row = ""
        }
        row = row (row == "" ? "" : " ") word[i]
    }
    if (row != "") add(emphasized(row))
}

function add_code(text,  n, i, line) {
    n = split(text, line, "\n")
    while (n && line[n] == "") n--
    add_gap()
    add(".EX")
    for (i = 1; i <= n; i++) add(plain(line[i]))
    add(".EE")
}

function add_part(is_code, text) {
    if (text == "") return
    if (is_code) {
        add_code(text)
        return
    }
    if (body !~ /(^|\n)\.T[PQ]\n[^\n]*\n$/) add_gap()
    add_prose(text)
}

# Adds the text of a comment without its delimiters.
function add_comment(text,  n, i, line, is_code, was_code, part) {
    gsub(/^\/\*+ ?|[ \n]*\*\/\n*$/, "", text)
    n = split(text, line, "\n")
    for (i = 1; i <= n; i++) {
        sub(/^ \* ?/, "", line[i])
        is_code = line[i] == "" ? was_code : line[i] ~ /^  /
        if (is_code != was_code || (line[i] == "" && !is_code)) {
            add_part(was_code, part)
            part = ""
        }
        part = part (is_code ? substr(line[i], 3) : line[i]) "\n"
        was_code = is_code
    }
    if (part !~ /^\n*$/) add_part(was_code, part)
}

# Returns the name of a function, or "struct cofre_task" for an opaque type.
function name_in(code) {
    if (code ~ /^(typedef|#)/ || code ~ /\{/) return ""
    if (match(code, /cofre_[a-z_]+\(/)) return substr(code, RSTART, RLENGTH - 1)
    return match(code, /^struct [A-Za-z_]+;/) ? substr(code, 1, RLENGTH - 1) : ""
}

function end_item(  n, i, one) {
    n = split(names, one, ",")
    for (i = 1; i <= n && comment; i++)
        add((i == 1 ? ".TP" : ".TQ") "\n\\fB" one[i] (one[i] ~ /^struct/ ? "\\fR" : "\\fR()"))
    if (comment) add_comment(comment)
    names = comment = ""
}

function end_page(  file, i) {
    end_item()
    if (count) {
        file = folder "/" name[1] ".3"
        printf ".TH %s 3 %s\n.SH NAME\n", toupper(name[1]), heading >file
        for (i = 1; i <= count; i++)
            print plain(name[i]) (i < count ? "," : " \\- " plain(title)) >file
        printf ".SH SYNOPSIS\n.nf\n.B #include <%s>\n.PP\n%s.fi\n", include, synopsis >file
        printf ".SH DESCRIPTION\n%s.SH SEE ALSO\n.BR cofre (3)\n", body >file
        close(file)
        print name[1], title
        for (i = 2; i <= count; i++) print name[1], "=", name[i]
    }
    count = 0
    body = synopsis = ""
}

function declared(code, remark,  one, n, i, line) {
    one = name_in(code)
    if (one == "") {
        end_item()
        add_code(code)
        return
    }
    if (one !~ /^struct/) {
        name[++count] = one
        n = split(code, line, "\n")
        for (i = 1; i < n; i++) synopsis = synopsis "\\fB" plain(line[i]) "\\fR\n"
    }
    if (remark) {
        end_item()
        comment = remark
    }
    if (comment) names = names (names == "" ? "" : ",") one
    if (remark) end_item()
}

is_overview {
    if (/^ \*\/$/) {
        add_comment(comment)
        printf "%s", body
        exit
    }
    comment = comment $0 "\n"
    next
}
# The declarations begin after the #endif that follows `extern "C" {`.
!is_begun {
    if (/^extern "C"/) is_near = 1
    is_begun = is_near && /^#endif/
    next
}
/^#ifdef __cplusplus/ { exit }
in_comment || (code == "" && /^\/\*/) {
    if (!in_comment) {
        end_item()
        if (/^\/\* ---- /) {
            end_page()
            title = substr($0, 9)
            sub(/ ----.*/, "", title)
            in_comment = !/\*\/$/
            next
        }
    }
    comment = comment $0 "\n"
    in_comment = !/\*\/$/
    next
}
/^$/ && !depth {
    end_item()
    next
}
{
    code = code $0 "\n"
    text = $0
    remark = ""
    if (!depth && match(text, /; +\/\*.*\*\/$/)) {
        remark = substr(text, RSTART + 1)
        sub(/^ +/, "", remark)
    }
    sub(/\/\*.*/, "", text)
    depth += gsub(/\{/, "{", text) - gsub(/\}/, "}", text)
    if (depth || (text !~ /; *$/ && (code !~ /^#define/ || text ~ /\\$/))) next
    if (name_in(code) == "") remark = ""
    if (remark) sub(/ *\/\*.*/, "\n", code)
    declared(code, remark)
    code = ""
}
END { if (!is_overview) end_page() }
