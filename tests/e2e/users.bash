# Functions for clusters with authentication.

# Creates the users root and ann, who may read and write keys with the prefix app/, and enables
# authentication. The passwords are passed on standard input, as by scripts.
add_people() {
    echo r00t-canary | ctl user add root --interactive=false
    ctl user grant-role root root
    ctl role add app
    ctl role grant-permission app readwrite app/ --prefix
    echo ann-canary | ctl user add ann --interactive=false
    ctl user grant-role ann app
    ctl auth enable
}

as_root() {
    ctl --user root:r00t-canary "$@"
}

as_ann() {
    ctl --user ann:ann-canary "$@"
}

# shellcheck disable=SC2154 # run sets them
refused() { # TEXT COMMAND...
    local text=$1
    shift
    run "$@"
    [ "$status" -ne 0 ] && has "$output" "$text"
}
