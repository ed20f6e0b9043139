package main

// Generates a chain from a seed. The seed decides everything except keys and
// serial numbers. The traits that differences.go lists are not generated.

import (
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// A chain is what one peer sends, and what the other side trusts.
type chain struct {
	name          string
	sent, trusted []*certificate // sent[0] is the peer's own
	host          string         // that the command-line tool dials
	version       uint16
	// The verdicts of cofre and etcd; "": any, if they are the same.
	ours, theirs string
}

func (c *chain) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "    %s, %s\n", c.host, tls.VersionName(c.version))
	for _, one := range c.sent {
		fmt.Fprintln(&text, "    sent   ", one)
	}
	for _, one := range c.trusted {
		fmt.Fprintln(&text, "    trusted", one)
	}
	return text.String()
}

type generator struct {
	*rand.Rand
	chain
	seed, nameCount int
	// Whether a CA is named like another. Go counts such a CA in a path length.
	hasTwins bool
}

func (g *generator) chance(percent int) bool { return g.IntN(100) < percent }

// maybe returns one of the choices with this probability, and otherwise "".
func (g *generator) maybe(percent int, choices ...string) string {
	if !g.chance(percent) {
		return ""
	}
	return choices[g.IntN(len(choices))]
}

func (g *generator) named(name string) *entity {
	return newEntity(name, g.maybe(100, "p256", "p256", "p256", "p256", "p256",
		"p256", "ed25519", "ed25519", "p384", "rsa"))
}

// Names contain the seed, because many chains share one CA file. A name may
// look like a host name, to which OpenSSL would apply name constraints.
func (g *generator) unique() *entity {
	g.nameCount++
	return g.named(fmt.Sprint("s", g.seed, "-", g.nameCount, g.maybe(30, ".test")))
}

func (g *generator) commonTraits() string {
	return strings.Join([]string{
		g.maybe(60, "skid"),
		g.maybe(60, "akid", "akid", "akid", "akid", "wrong-akid"),
		g.maybe(8, "expired", "expired", "early"),
		g.maybe(4, "forged", "sha1"),
		g.maybe(6, "unknown", "unknown", "unknown!"),
		g.maybe(6, "policy", "policy!", "netscape-email"),
	}, " ")
}

func (g *generator) caTraits() string {
	constraint := g.maybe(20, "permit=dns:localhost", "permit=dns:example",
		"permit=dns:.example,dns:localhost", "permit=ip:127.0.0.0/8",
		"permit=ip:192.0.2.0/24", "permit=ip:127.0.0.0/8,ip:::1/128,dns:localhost",
		"permit=email:a.example", "permit=email:other.example",
		"permit=uri:a.example", "exclude=uri:.example", "exclude=dns:a.example",
		"exclude=dns:LOCALHOST", "exclude=dns:test", "exclude=ip:127.0.0.1/32",
		"exclude=ip:10.0.0.0/8")
	if constraint != "" {
		constraint += g.maybe(50, "!")
	}
	usage := g.maybe(60, "ku=cert", "ku=sign+cert!")
	basic := g.maybe(100, "ca!", "ca!", "ca")
	switch {
	case g.chance(5):
		basic, usage, _ = strings.Cut(g.maybe(100, "not-ca/", "not-ca/ku=cert",
			"/", "ca!/ku=sign"), "/")
	case !g.hasTwins && g.chance(25):
		basic = g.maybe(100, "ca=0!", "ca=1!", "ca=2!")
	}
	return strings.Join([]string{basic, usage, constraint, g.commonTraits(),
		g.maybe(12, "eku=server", "eku=client", "eku=server,client", "eku=any",
			"eku=code")}, " ")
}

// No name needs a name server: the peer port looks up names only if the
// certificate lacks the peer's address.
func (g *generator) leafTraits() string {
	names := g.maybe(92, "san=ip:127.0.0.1", "san=ip:127.0.0.1!",
		"san=ip:127.0.0.1,dns:localhost", "san=ip:127.0.0.1,dns:localhost",
		"san=dns:LocalHost,ip:::1,ip:127.0.0.1", "san=dns:localhost",
		"san=ip:192.0.2.1", "san=ip:127.0.0.1,dns:*.example,dns:localhost",
		"san=ip:127.0.0.1,dns:a.example", "san=ip:127.0.0.1,dns:*.localhost",
		"san=ip:127.0.0.1,dns:localhost,email:ann@a.example,uri:spiffe://a.example/b")
	usage := g.maybe(75, "eku=server,client", "eku=server,client", "eku=any",
		"eku=client,other,server!", "eku=server,client", "eku=server", "eku=other")
	if names != "" && g.chance(10) {
		usage = "eku=client"
	}
	keyUsage := g.maybe(60, "ku=sign!", "ku=sign", "ku=sign+cert")
	if g.version == tls.VersionTLS13 && g.chance(15) {
		keyUsage = "ku=encipher"
	}
	return strings.Join([]string{names, usage, keyUsage, g.commonTraits(),
		g.maybe(70, "not-ca!", "not-ca", "ca"),
		g.maybe(3, "v1"), g.maybe(3, "revoked")}, " ")
}

// addCA makes up to three certificates for a CA, and sends and trusts each with
// these probabilities.
func (g *generator) addCA(subject, issuer *entity, sent, trusted int) {
	for i := 0; i == 0 || i < 3 && g.chance(25); i++ {
		isTrusted, traits := g.chance(trusted), g.caTraits()
		if (subject == issuer || !isTrusted) && g.chance(5) {
			traits += " v1"
		}
		if subject != issuer && !isTrusted && g.chance(6) {
			traits += " revoked"
		}
		c := issue(subject, issuer, traits)
		if isTrusted {
			g.trusted = append(g.trusted, c)
		}
		for copies := 0; copies < 2 && g.chance(sent>>(3*copies)); copies++ {
			g.sent = append(g.sent, c)
		}
	}
}

// line returns a root, the intermediate CAs under it, and the peer.
func (g *generator) line() []*entity {
	line := []*entity{g.unique()}
	if g.chance(4) {
		line[0].name = ""
	}
	count := []int{0, 1, 1, 1, 2, 2, 2, 2, 3, 3, 4}[g.IntN(11)]
	for i := range count {
		next := g.unique()
		if g.chance(20) {
			next.name = line[i].name
			g.hasTwins = g.hasTwins || i < count-1
		}
		line = append(line, next)
	}
	return line
}

func generate(seed int) *chain {
	g := &generator{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), seed: seed}
	g.name = fmt.Sprint("SEED=", seed)
	g.host = g.maybe(100, "127.0.0.1", "127.0.0.1", "localhost")
	g.version = []uint16{tls.VersionTLS12, tls.VersionTLS13}[g.IntN(2)]
	line := g.line()
	cas := line[:len(line)-1]
	other := g.unique() // a second root
	if len(cas) > 0 && g.chance(10) {
		other.name, g.hasTwins = cas[0].name, true
	}
	leaf := issue(line[len(cas)], line[max(len(cas)-1, 0)], g.leafTraits())
	g.sent = append(g.sent, leaf)
	if g.chance(6) || len(cas) == 0 && g.chance(70) {
		g.trusted = append(g.trusted, leaf)
	}
	for i, ca := range cas {
		if i == 0 {
			g.addCA(ca, ca, 35, 85)
		} else {
			g.addCA(ca, cas[i-1], 92, 18)
		}
		if g.chance(20) { // cross-signed
			g.addCA(ca, other, 90, 10)
		}
		if g.chance(10) { // the same name with another key
			g.addCA(g.named(ca.name), cas[max(i-1, 0)], 70, 40)
		}
	}
	if len(cas) > 0 && g.chance(15) { // may close a loop
		g.addCA(other, cas[0], 90, 10)
	}
	g.addCA(other, other, 15, 60)
	if len(g.trusted) == 0 {
		g.trusted = append(g.trusted, issue(other, other, "ca!"))
	}
	for _, list := range [][]*certificate{g.sent[1:], g.trusted} {
		slices.Reverse(list)
		if g.chance(50) {
			g.Shuffle(len(list), func(a, b int) { list[a], list[b] = list[b], list[a] })
		}
	}
	return &g.chain
}
