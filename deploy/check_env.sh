#!/bin/sh
# Fails if .env contains a setting that has no effect, such as a misspelled name, or BACKUP_TO
# without the backup profile. Settings that are empty or unchanged from .env.example are accepted.
#   deploy/check_env.sh [COMPOSE-COMMAND...]       without a command, no setting has an effect
set -eu
cd "$(dirname "$0")/.."
[ -f .env ] || exit 0
example=.env.example
[ -f "$example" ] || example=/dev/null

# Prints NAME=VALUE for each setting, without quotes and comments.
settings() { # FILE
    tr -d '\r' <"$1" | LC_ALL=C awk -v quotes="\"'" '
        NR == 1 { sub(/^\357\273\277/, "") }
        { sub(/^[ \t]*(export[ \t]+)?/, "") }
        match($0, /^[A-Za-z_][A-Za-z0-9_.-]*[ \t]*[=:][ \t]*/) {
            value = substr($0, RLENGTH + 1)
            sub(/[ \t=:].*/, "")
            first = substr(value, 1, 1)
            size = first != "" && index(quotes, first) ? index(substr(value, 2), first) : 0
            if (size) value = substr(value, 2, size - 1)
            else sub(/[ \t]+(#.*)?$/, "", value)
            print $0 "=" value
        }'
}

changed=$(settings .env | grep -vxF "$(settings "$example")" | grep -v '^[^=]*=$' || true)
[ -n "$changed" ] || exit 0
[ $# = 0 ] || configuration=$("$@" config 2>/dev/null) || exec "$@" config
status=0

reject() { # NAME REASON
    echo ".env: $1 has no effect: $2" >&2
    status=1
}

value_of() { # NAME
    echo "$changed" | sed -n "s/^$1=//p" | tail -n 1
}

# A setting has an effect if changing its value changes the Compose configuration.
has_effect() { # NAME COMPOSE-COMMAND...
    setting=$1=7
    shift
    ! echo "$changed" | grep -qxF "$setting" || setting=${setting}1
    [ "$(env "$setting" "$@" config 2>/dev/null)" != "$configuration" ]
}

all=$(settings .env)
for name in $(echo "$changed" | cut -d= -f1 | sort -u); do
    ! echo "$changed" | grep "^$name=" | grep -qvxF "$(echo "$all" | grep "^$name=" | tail -n 1)" ||
        reject "the first $name" "a later line overrides it. Keep only one of them"
done

for name in $(echo "$changed" | cut -d= -f1 | sort -u); do
    section=$(awk -v name="$name" '/^# ---- / { section = $0 }
        $0 ~ "^#?" name "=" { gsub(/^# ---- | ----$/, "", section); print section }' "$example")
    if [ $# = 0 ]; then
        reject "$name" "it applies only to containers, and Docker with Compose is not available. To start\
 processes instead, run: COFRE_UP=local make up"
        continue
    fi
    value=$(value_of "$name")
    case $name in
    COMPOSE_PROFILES)
        for profile in $(echo "$value" | sed 's/ *, */,/g' | tr ' ,*' '_  '); do
            "$@" config --profiles | grep -qxF "$profile" || reject "$name" \
                "there is no profile named $profile. Separate profile names with commas"
        done
        continue
        ;;
    COMPOSE_FILE | COMPOSE_PROJECT_NAME | DOCKER_* | BUILDKIT_* | BUILDX_*) continue ;;
    COMPOSE_*)
        # Compose has many variables. A misspelling of the two that matter is detected by its value.
        case $value in *backup* | *monitoring* | *.yml* | *.yaml*) ;; *) continue ;; esac
        ;;
    ETCD_AUTO_COMPACTION_MODE)
        [ -n "${ETCD_AUTO_COMPACTION_RETENTION:-}$(value_of ETCD_AUTO_COMPACTION_RETENTION)" ] ||
            reject "$name" "set ETCD_AUTO_COMPACTION_RETENTION as well"
        ;;
    esac
    # An override may pass the whole file to the containers, with env_file.
    ! echo "$configuration" | tr -d "\"'" | sed 's/^ *//' | grep -qxF "$name: $value" || continue
    # Another setting may refer to it.
    ! grep -qE "\\$\\{?$name\\b" .env || continue
    ! has_effect "$name" "$@" || continue
    case $section in
    '') reject "$name" "no Compose file uses this variable. See .env.example for the available settings" ;;
    *'profile "'*) reject "$name" "add $(echo "$section" | cut -d'"' -f2) to COMPOSE_PROFILES in .env" ;;
    *) reject "$name" "it applies only to $section" ;;
    esac
done
exit "$status"
