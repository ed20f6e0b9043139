# shellcheck shell=sh
# Reads the settings of the systemd service, so that they also apply when the cofre-* scripts are
# run manually. Environment variables take precedence. Set COFRE_DEFAULTS to read a different file.
#
# The file is not sourced, because it has the syntax of systemd's EnvironmentFile, in which $, `,
# ; and spaces are part of a value.

defaults=${COFRE_DEFAULTS:-/etc/default/cofre}

# Prints a command that exports each variable in the file with its last value.
defaults_commands() { # FILE
    awk -v q="'" '
    function take() { c = substr(text, at++, 1); return c != "" }
    function add(part) { value = value (part == q ? q "\\" q q : part); kept = length(value) }
    function read_quoted(quote) {
        while (take() && c != quote) {
            if (quote == "\"" && c == "\\") {
                take()
                if (c == "\n") continue
                if (!index("\"\\`$", c)) add("\\")
            }
            add(c)
        }
    }
    # Quotes are special only before the first unquoted character.
    function read_value(    is_bare) {
        value = ""; kept = 0
        while (take() && c != "\n") {
            if (c == " " || c == "\t") { if (is_bare) value = value c }
            else if (!is_bare && (c == q || c == "\"")) read_quoted(c)
            else if (c == "\\") { is_bare = 1; if (take() && c != "\n") add(c) }
            else { is_bare = 1; add(c) }
        }
        return substr(value, 1, kept)
    }
    { sub(/\r$/, ""); text = text $0 "\n" }
    END {
        at = 1
        while (at <= length(text)) {
            if (match(substr(text, at), /^[ \t]*[A-Za-z_][A-Za-z0-9_]*[ \t]*=/)) {
                name = substr(text, at, RLENGTH - 1)
                at += RLENGTH
                gsub(/[ \t]/, "", name)
                values[name] = read_value()
            } else
                at += index(substr(text, at), "\n")
        }
        for (name in values)
            if (!(name in ENVIRON)) print "export " name "=" q values[name] q
    }' "$1"
}

# systemd does not support comments after a value. This checks the environment because the service
# cannot read the file. Values are not printed, because they may be passwords.
defaults_warn_of_comments() {
    awk 'BEGIN {
        for (name in ENVIRON)
            if (name ~ /^((COFRE|ETCD|ETCDCTL|BACKUP|AWS)_|HostIP$)/ &&
                ENVIRON[name] ~ /^#|[ \t]#|#[ \t]/) print name
    }' | while read -r name; do
        cofrectl log warn "the value of $name includes a # and the text after it; in $defaults,\
 put each comment on its own line"
    done
}

# The service user may be unable to read the file, but in that case systemd has already loaded it.
[ ! -r "$defaults" ] || eval "$(defaults_commands "$defaults")"
# The settings from `cofrectl init`.
[ -n "${COFRE_DEFAULTS:-}" ] || [ ! -r /etc/cofre/cofre.env ] || eval "$(defaults_commands /etc/cofre/cofre.env)"
[ ! -e "$defaults" ] || defaults_warn_of_comments
