# Runs S3 servers on the loopback interface: versitygw, which verifies signatures, with its data in
# $DIR/s3, and a mock with the failures of real stores.

need_s3() {
    VERSITYGW=$("$ROOT/tests/lib/peers.sh" versitygw)
    [ -n "$VERSITYGW" ] || skip "no S3 server"
}

# s3_start [FLAG...]: starts the server, creates a bucket named "bucket" and sets the AWS_*
# variables.
s3_start() {
    S3_PORT=$(free_port)
    S3_FLAGS=("$@")
    mkdir -p "$DIR/s3/bucket" "$DIR/sidecar"
    export AWS_ACCESS_KEY_ID=cofre-id AWS_SECRET_ACCESS_KEY=cofre/secret+key
    export AWS_ENDPOINT_URL=${S3_SCHEME:-http}://127.0.0.1:$S3_PORT
    unset AWS_REGION AWS_DEFAULT_REGION AWS_SESSION_TOKEN AWS_ENDPOINT_URL_S3
    s3_again
}

# Starts the server again with the same data, after it was stopped. With S3_XATTRS=1 it keeps
# ETags in extended attributes, which not every file system has.
s3_again() {
    local metadata=(--sidecar "$DIR/sidecar")
    [ -z "${S3_XATTRS:-}" ] || metadata=()
    # The secret is passed in the environment, because `ps` shows arguments.
    ROOT_ACCESS_KEY=$AWS_ACCESS_KEY_ID ROOT_SECRET_KEY=$AWS_SECRET_ACCESS_KEY \
        background s3 "$VERSITYGW" --port "127.0.0.1:$S3_PORT" "${S3_FLAGS[@]}" \
        posix "${metadata[@]}" "$DIR/s3"
    wait_for 20 curl -sk -o /dev/null "$AWS_ENDPOINT_URL/"
}

# mock_start [RULE...]: starts the mock, whose header describes the rules, and sets the AWS_*
# variables. Objects are files in $DIR/objects. S3_SEED chooses other random failures.
mock_start() {
    local port
    port=$(free_port)
    export AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY=secret
    export AWS_ENDPOINT_URL=http://127.0.0.1:$port
    background s3 /usr/bin/python3 "$ROOT/tests/e2e/s3_mock.py" "$port" "$DIR" \
        "${S3_SEED:-1}" "$@"
    wait_for 10 curl -s -o /dev/null "$AWS_ENDPOINT_URL"
}

# Replaces the rules of the mock.
mock_rules() { # RULE...
    echo "$@" >"$DIR/rules.new"
    mv "$DIR/rules.new" "$DIR/rules"
}

# Replaces the mock's fixed key by a web identity, for its rule token=identity.
mock_web_identity() {
    unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY
    export AWS_WEB_IDENTITY_TOKEN_FILE=$DIR/identity AWS_ROLE_ARN=arn:aws:iam::1:role/cofre
    echo "first+/=" >"$DIR/identity"
}
