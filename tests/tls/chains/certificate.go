package main

// Encodes certificates. crypto/x509 would refuse to make the unusual ones.

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha1"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"math/big"
	"net"
	"slices"
	"strings"
	"time"
)

// An entity is a name with a key. It can have several certificates.
type entity struct {
	name string // the common name; "": the subject is empty
	kind string
	key  crypto.Signer
}

func newEntity(name, kind string) *entity {
	e := &entity{name: name, kind: kind}
	switch kind {
	case "p256":
		e.key = must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	case "p384":
		e.key = must(ecdsa.GenerateKey(elliptic.P384(), rand.Reader))
	case "rsa":
		e.key = must(rsa.GenerateKey(rand.Reader, 1024))
	case "ed25519":
		_, e.key, _ = ed25519.GenerateKey(rand.Reader)
	}
	return e
}

func (e *entity) subject() []byte {
	return encode(pkix.Name{CommonName: e.name}.ToRDNSequence())
}

func (e *entity) publicKey() []byte {
	return must(x509.MarshalPKIXPublicKey(e.key.Public()))
}

func (e *entity) keyID() []byte {
	sum := sha1.Sum(e.publicKey())
	return sum[:]
}

// A certificate is described by its traits: words such as "expired", or
// "eku=server,client". extension() and sign() define them.
type certificate struct {
	subject, issuer *entity
	traits          []string
	serial          *big.Int
	der             []byte
}

func issue(subject, issuer *entity, traits ...string) *certificate {
	c := &certificate{subject: subject, issuer: issuer}
	c.traits = strings.Fields(strings.Join(traits, " "))
	c.serial = must(rand.Int(rand.Reader, big.NewInt(1<<62)))
	c.sign()
	return c
}

func (c *certificate) has(trait string) bool {
	return slices.Contains(c.traits, trait)
}

func (c *certificate) String() string {
	return fmt.Sprintf("%q (%s %x) by %q (%x): %s", c.subject.name,
		c.subject.kind, c.subject.keyID()[:2], c.issuer.name,
		c.issuer.keyID()[:2], strings.Join(c.traits, " "))
}

func encode(value any) []byte { return must(asn1.Marshal(value)) }

func oid(numbers ...int) asn1.ObjectIdentifier { return numbers }

// element returns a DER element, whose first byte is `tag`.
func element(tag int, content ...[]byte) []byte {
	return encode(asn1.RawValue{Class: tag >> 6, IsCompound: tag&0x20 != 0,
		Tag: tag & 0x1f, Bytes: slices.Concat(content...)})
}

func sequence(content ...[]byte) []byte { return element(0x30, content...) }

// generalName encodes TYPE:VALUE.
func generalName(text string) []byte {
	kind, value, _ := strings.Cut(text, ":")
	switch kind {
	case "ip":
		if _, network, err := net.ParseCIDR(value); err == nil {
			return element(0x87, network.IP, network.Mask)
		} else if strings.Contains(value, ":") {
			return element(0x87, net.ParseIP(value))
		}
		return element(0x87, net.ParseIP(value).To4())
	case "dir":
		return element(0xa4, (&entity{name: value}).subject())
	}
	tags := map[string]int{"email": 0x81, "dns": 0x82, "uri": 0x86}
	return element(tags[kind], []byte(value))
}

var extendedUsages = map[string]asn1.ObjectIdentifier{
	"any":    oid(2, 5, 29, 37, 0),
	"server": oid(1, 3, 6, 1, 5, 5, 7, 3, 1),
	"client": oid(1, 3, 6, 1, 5, 5, 7, 3, 2),
	"code":   oid(1, 3, 6, 1, 5, 5, 7, 3, 3),
	"other":  oid(2, 999, 1),
}

var keyUsages = map[string]asn1.BitString{
	"sign":      {Bytes: []byte{0x80}, BitLength: 1},
	"encipher":  {Bytes: []byte{0x20}, BitLength: 3},
	"cert":      {Bytes: []byte{0x04}, BitLength: 6},
	"sign+cert": {Bytes: []byte{0x86}, BitLength: 7},
}

// extension returns the extension for a trait, or nil if it has none. A trait
// that ends with "!" is critical.
func (c *certificate) extension(trait string) []byte {
	trait, isCritical := strings.CutSuffix(trait, "!")
	name, value, _ := strings.Cut(trait, "=")
	list := func(one func(string) []byte) (all []byte) {
		for text := range strings.SplitSeq(value, ",") {
			all = append(all, one(text)...)
		}
		return all
	}
	subtree := func(text string) []byte { return sequence(generalName(text)) }
	var id asn1.ObjectIdentifier
	var content []byte
	switch name {
	case "ca": // the value is the path length
		id, content = oid(2, 5, 29, 19), sequence(encode(true))
		if value != "" {
			content = sequence(encode(true), encode(int(value[0]-'0')))
		}
	case "not-ca":
		id, content = oid(2, 5, 29, 19), sequence()
	case "ku":
		id, content = oid(2, 5, 29, 15), encode(keyUsages[value])
	case "eku":
		id, content = oid(2, 5, 29, 37), sequence(list(
			func(text string) []byte { return encode(extendedUsages[text]) }))
	case "san":
		id, content = oid(2, 5, 29, 17), sequence(list(generalName))
	case "permit":
		id, content = oid(2, 5, 29, 30), sequence(element(0xa0, list(subtree)))
	case "exclude":
		id, content = oid(2, 5, 29, 30), sequence(element(0xa1, list(subtree)))
	case "skid":
		id, content = oid(2, 5, 29, 14), encode(c.subject.keyID())
	case "akid":
		id, content = oid(2, 5, 29, 35), sequence(element(0x80, c.issuer.keyID()))
	case "wrong-akid":
		id, content = oid(2, 5, 29, 35), sequence(element(0x80, []byte("wrong")))
	case "policy":
		id, content = oid(2, 5, 29, 32), sequence(sequence(encode(oid(2, 999, 2))))
	case "require-policy":
		id, content = oid(2, 5, 29, 36), sequence(element(0x80, []byte{0}))
	case "netscape-email":
		id, content = oid(2, 16, 840, 1, 113730, 1, 1), encode(keyUsages["encipher"])
	case "unknown":
		id, content = oid(2, 999, 3), sequence()
	default:
		return nil
	}
	return encode(pkix.Extension{Id: id, Critical: isCritical, Value: content})
}

func (c *certificate) algorithm() ([]byte, crypto.Hash) {
	isWeak := c.has("sha1")
	switch kind := c.issuer.kind; {
	case kind == "ed25519":
		return sequence(encode(oid(1, 3, 101, 112))), 0
	case kind == "rsa" && isWeak:
		return sequence(encode(oid(1, 2, 840, 113549, 1, 1, 5)), asn1.NullBytes), crypto.SHA1
	case kind == "rsa":
		return sequence(encode(oid(1, 2, 840, 113549, 1, 1, 11)), asn1.NullBytes), crypto.SHA256
	case isWeak:
		return sequence(encode(oid(1, 2, 840, 10045, 4, 1))), crypto.SHA1
	}
	return sequence(encode(oid(1, 2, 840, 10045, 4, 3, 2))), crypto.SHA256
}

func (c *certificate) sign() {
	const month = 30 * 24 * time.Hour
	start := time.Now().UTC().Add(-month)
	if c.has("expired") {
		start = start.Add(-2 * month)
	} else if c.has("early") {
		start = start.Add(2 * month)
	}
	var version, extensions []byte
	if !c.has("v1") {
		version = element(0xa0, encode(2))
		for _, trait := range c.traits {
			extensions = append(extensions, c.extension(trait)...)
		}
	}
	if extensions != nil {
		extensions = element(0xa3, sequence(extensions))
	}
	if c.has("negative-serial") {
		c.serial.Neg(c.serial)
	}
	algorithm, hash := c.algorithm()
	body := sequence(version, encode(c.serial), algorithm, c.issuer.subject(),
		sequence(encode(start), encode(start.Add(2*month))),
		c.subject.subject(), c.subject.publicKey(), extensions)
	message := body
	if c.has("forged") {
		message = []byte("another certificate")
	}
	if hash != 0 {
		digest := hash.New()
		digest.Write(message)
		message = digest.Sum(nil)
	}
	signature := must(c.issuer.key.Sign(rand.Reader, message, hash))
	c.der = sequence(body, algorithm, element(0x03, []byte{0}, signature))
}
