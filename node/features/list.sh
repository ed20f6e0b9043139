#!/bin/sh
# Prints feature_list of feature.h as C: list.sh "ALL FEATURES" "THOSE TO BUILD"
set -eu
echo '#include "features/feature.h"'
rows=
for name in $1; do
    feature=NULL flags=NULL
    case " $2 " in *" $name "*)
        echo "extern const struct feature ${name}_feature;"
        feature="&${name}_feature"
        ;;
    esac
    if grep -q "^const struct flag ${name}_flags" "$(dirname "$0")/../server/config/feature_flags.c"; then
        echo "extern const struct flag ${name}_flags[];"
        flags=${name}_flags
    fi
    rows="$rows    {\"$name\", $feature, $flags},
"
done
printf 'const struct feature_entry feature_list[] = {\n%s    {0},\n};\n' "$rows"
