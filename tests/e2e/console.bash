# Functions for the tests of the web console, on top of browser.bash.

open_console() { # VIEW
    open_full_page "$(node_url 1)/ui/#$1"
}

keep_picture() { # NAME
    [ -z "${PICTURES:-}" ] || picture "$PICTURES/$1.png"
}

has_keys() { # PREFIX COUNT
    [ "$(ctl get "$1" --prefix --keys-only | grep -c .)" = "$2" ]
}

# Prints the value as base64, including its line ends.
value_of() { # KEY
    ctl get "$1" -w json | jq -r '.kvs[0].value'
}

# Shows the key as it is now. The page is loaded only once.
open_key() { # FOLDER/KEY
    js 'location.hash = "#watch"' >/dev/null
    open_console "keys/${1%/*}/!$1"
    wait_for 10 shows_key "$1"
}

shows_key() { # FOLDER/KEY
    is "$1" "$(js 'return document.querySelector("section.card h2").textContent')" || return 1
    page_has "Modified at revision"
}

has_bytes() { # KEY TEXT, with escapes
    # shellcheck disable=SC2059 # with escapes
    [ "$(value_of "$1")" = "$(printf "$2" | base64 -w0)" ]
}

choose_file() { # NAME: a file with the bytes 0, 255 and 13
    js 'const files = new DataTransfer(), input = document.querySelector("[type=file]");
        files.items.add(new File([new Uint8Array([0, 255, 13])], arguments[0]));
        input.files = files.files; input.dispatchEvent(new Event("change"))' "$1" >/dev/null
}

type_key() { # KEY [TEXT]
    browser_set Input.dispatchKeyEvent "{\"type\":\"keyDown\",\"key\":\"$1\",\"code\":\"$1\",\"text\":\"${2:-}\",\"windowsVirtualKeyCode\":$3}"
    browser_set Input.dispatchKeyEvent "{\"type\":\"keyUp\",\"key\":\"$1\",\"code\":\"$1\"}"
}
