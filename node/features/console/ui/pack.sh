#!/bin/sh
# Prints the page's files, compressed, as C: pack.sh FILE...
set -eu
n=0 table=
for file; do
    case $file in
    *.html) type='text/html; charset=utf-8' ;;
    *.css) type='text/css; charset=utf-8' ;;
    *.js) type='text/javascript; charset=utf-8' ;;
    *.svg) type='image/svg+xml' ;;
    *) echo "pack.sh: unknown file type: $file" >&2 && exit 1 ;;
    esac
    echo "static const unsigned char ui_file_${n}[] = {"
    gzip -9nc "$file" | od -A n -v -t x1 | sed 's/ \(..\)/0x\1,/g'
    echo '};'
    table="$table    {\"${file##*/}\", \"$type\", ui_file_$n, sizeof ui_file_$n},
"
    n=$((n + 1))
done
printf 'static const struct {\n    const char *name;\n    const char *type;\n'
printf '    const unsigned char *data;\n    size_t size;\n} ui_files[] = {\n%s};\n' "$table"
