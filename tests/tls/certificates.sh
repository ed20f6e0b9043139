#!/bin/bash
# Makes all certificates that the rows name, NAME.pem and NAME.key, in the
# current folder.
set -euo pipefail

top=$(cd "$(dirname "$0")/../.." && pwd)
# shellcheck source=tests/lib/certificates.bash
. "$top/tests/lib/certificates.bash"

HERE=IP:127.0.0.1,DNS:localhost

# client NAME [CA [USAGE [SAN [OPTION of openssl x509...]]]]: makes a client's
# certificate.
client() {
    new_cert "$1" "${2:-ca}" "${3:-clientAuth}" "${4:-$HERE}" "${@:5}"
}

# Configures `openssl ca` for certificates that `openssl x509` cannot make:
# those that are not valid yet, and revoked ones.
registry() { # CA
    mkdir -p "$1.registry"
    : >"$1.registry/index"
    cat >"$1.cnf" <<CNF
[ca]
default_ca = it
[it]
dir = $1.registry
database = $1.registry/index
new_certs_dir = $1.registry
certificate = $1.pem
private_key = $1.key
default_md = sha256
default_crl_days = 30
rand_serial = yes
policy = any
copy_extensions = copy
[any]
commonName = supplied
[version2]
authorityKeyIdentifier = keyid:always
CNF
}

# list CA FILE [OPTION...]: writes the CA's revocation list.
list() {
    openssl ca -config "$1.cnf" -gencrl -out "$2" "${@:3}" 2>/dev/null
}

new_ca ca
new_ca stranger
# ---- servers
# server NAME [CA]: makes a server's certificate.
server() {
    new_cert "$1" "${2:-ca}" serverAuth,clientAuth "$HERE,IP:::1"
}
server server
KIND=ed25519 server ed-server
# In the format of some tools: PKCS#1, text before the PEM blocks, line ends of
# Windows.
KIND=rsa:2048 server odd-server
openssl rsa -traditional -in odd-server.key -out odd-server.pkcs1 2>/dev/null
for name in odd-server.pem odd-server.pkcs1; do
    { echo "Bag Attributes" && cat "$name"; } | sed 's/$/\r/' >"$name.new"
done
mv odd-server.pem.new odd-server.pem
mv odd-server.pkcs1.new odd-server.key
server locked
openssl ec -aes128 -passout pass:secret -in locked.key -out locked.key.new \
    2>/dev/null
mv locked.key.new locked.key

# ---- keys
client good
KIND=rsa:2048 client rsa
KIND=rsa:1024 client rsa-1024
KIND=ed25519 client ed25519
KIND="ec -pkeyopt ec_paramgen_curve:P-384" client p384
KIND="ec -pkeyopt ec_paramgen_curve:P-521" client p521
client sha1 ca clientAuth "$HERE" -days 30 -sha1

# ---- time
client expired ca clientAuth "$HERE" -days -1
registry ca
openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
    -keyout early.key -out early.csr -subj /CN=early \
    -addext extendedKeyUsage=clientAuth -addext "subjectAltName=$HERE" \
    2>/dev/null
openssl ca -batch -config ca.cnf -in early.csr -out early.pem -notext \
    -startdate 20990101000000Z -enddate 20990201000000Z 2>/dev/null

# ---- usage
client for-servers ca serverAuth
client for-both ca serverAuth,clientAuth
client for-code ca codeSigning
client for-any ca anyExtendedKeyUsage
client for-encryption ca clientAuth "$HERE
keyUsage=keyEncipherment"
openssl x509 -req -in good.csr -CA ca.pem -CAkey ca.key -CAcreateserial \
    -extfile <(echo "subjectAltName=$HERE") -out for-all.pem -days 30 2>/dev/null
cp good.key for-all.key

# ---- issuer
client foreign stranger
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
    -keyout self.key -out self.pem -subj /CN=self -days 30 \
    -addext "subjectAltName=$HERE" 2>/dev/null
# A CA with the same name and another key.
mkdir -p other
(cd other && new_ca ca)
cp other/ca.pem same-name.pem
cp other/ca.key same-name.key
client impostor same-name
cat ca.pem stranger.pem >both-cas.pem
# Both CAs, as during the replacement of a CA. Only the signature of a
# certificate shows which one has signed it.
cat ca.pem same-name.pem >changed-ca.pem
for name in ca same-name; do
    client "no-ids-$name" "$name" clientAuth "$HERE
authorityKeyIdentifier=none"
done

# ---- chains: ca -> middle -> leaf; a leaf must not sign
new_middle() { # NAME CONSTRAINTS
    openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
        -keyout "$1.key" -out "$1.csr" -subj "/CN=$1" 2>/dev/null
    openssl x509 -req -in "$1.csr" -CA ca.pem -CAkey ca.key -CAcreateserial \
        -extfile <(echo "basicConstraints=$2") -out "$1.pem" -days 30 \
        2>/dev/null
}
new_middle middle critical,CA:TRUE
new_middle no-ca critical,CA:FALSE
client below middle
client wrongly-below no-ca
server chain-server middle
cat chain-server.pem middle.pem >ordered.pem
cat middle.pem chain-server.pem >turned.pem
mv ordered.pem chain-server.pem
cp chain-server.key turned.key
# The traditional format of an EC key.
openssl ec -in turned.key -out chain-server.key 2>/dev/null
for name in chain chain-root chain-mixed wrong-chain; do
    cp below.key "$name.key"
done
cp wrongly-below.key wrong-chain.key
cat below.pem middle.pem >chain.pem
cat below.pem middle.pem ca.pem >chain-root.pem
cat below.pem ca.pem stranger.pem middle.pem >chain-mixed.pem
cat wrongly-below.pem no-ca.pem >wrong-chain.pem

# ---- names
client elsewhere ca clientAuth IP:192.0.2.1
client member-elsewhere ca serverAuth,clientAuth IP:192.0.2.1
client elsewhere-too ca clientAuth IP:192.0.2.1,DNS:localhost
client unknown-name ca clientAuth DNS:unknown.invalid
client wildcard ca clientAuth "DNS:*.localhost,IP:127.0.0.1"
client ipv6 ca clientAuth IP:::1
client allowed ca clientAuth "DNS:allowed.example,IP:127.0.0.1"
client allowed-star ca clientAuth "DNS:*.example,IP:127.0.0.1"
client allowed-upper ca clientAuth "DNS:ALLOWED.Example,IP:127.0.0.1"
client allowed-label ca clientAuth "DNS:*.allowed.example,IP:127.0.0.1"
client below-allowed ca clientAuth "DNS:x.allowed.example,IP:127.0.0.1"
openssl x509 -req -in good.csr -CA ca.pem -CAkey ca.key -CAcreateserial \
    -extfile <(echo extendedKeyUsage=clientAuth) -out no-name.pem -days 30 \
    2>/dev/null
cp good.key no-name.key

# ---- revoked; etcd reads only lists of version 2 in DER
client revoked
openssl ca -config ca.cnf -revoke revoked.pem 2>/dev/null
list ca version1.crl
list ca revoked.crl -crlexts version2
openssl crl -in revoked.crl -outform DER -out revoked.der
registry stranger
openssl ca -config stranger.cnf -revoke foreign.pem 2>/dev/null
list stranger stranger.crl -crlexts version2
openssl crl -in stranger.crl -outform DER -out stranger.der
