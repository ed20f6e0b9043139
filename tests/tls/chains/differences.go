package main

// The chains on which cofre differs from etcd on purpose, as listed in
// docs/reference/differences-from-etcd.md.

import "crypto/tls"

func differences() (all []*chain) {
	const ca, node = "ca! ku=cert", "san=ip:127.0.0.1"
	// A name; the traits of a root, an intermediate CA and the peer's certificate;
	// the verdicts of cofre and etcd. "trusted" and "unsent" say where a certificate
	// is, "twin" gives it the name of its issuer, and "same-key" the key.
	for _, row := range [][6]string{
		{"a root without basic constraints", "ku=cert", ca, node, "+++", "---"},
		{"a path length with a CA named like its issuer", "ca=0", ca + " twin", node, "+++", "---"},
		{"a required policy", ca, ca + " require-policy", node, "+++", "---"},
		{"a negative serial number", ca, ca, node + " negative-serial", "+++", "---"},
		{"the name and key of the CA", ca, ca + " " + node, node + " twin same-key", "+++", "---"},
		{"a revoked certificate that is not needed", ca + " revoked", ca, node, "+++", "--+"},
		{"a revoked CA in the CA file", ca, ca + " trusted unsent revoked", node, "--+", "+++"},
		{"an intermediate CA of version 1 in the CA file", ca, "v1 trusted", node, "---", "+++"},
		{"a constraint on subjects", ca, ca + " permit=dir:other", node, "---", "+++"},
		{"a critical constraint on subjects", ca, ca + " exclude=dir:other!", node, "+++", "---"},
		{"a permitted mail domain", ca, ca + " permit=email:example", node + ",email:ann@a.example", "---", "+++"},
		{"an excluded mail domain", ca, ca + " exclude=email:example", node + ",email:ann@a.example", "+++", "---"},
		{"a server's key that may not sign", ca, ca, node + " ku=encipher", "++-", "+++"},
		{"a client without an address", ca, ca, "eku=client", "+--", "++-"},
	} {
		c := &chain{name: row[0], host: "127.0.0.1", version: tls.VersionTLS12,
			ours: row[4], theirs: row[5]}
		var issuer *entity
		for i, role := range []string{"root", "CA", "peer"} {
			subject := newEntity(role+" with "+row[0], "p256")
			if i == 0 {
				issuer = subject
			}
			one := issue(subject, issuer, row[1+i])
			if one.has("twin") {
				subject.name = issuer.name
			}
			if one.has("same-key") {
				subject.key = issuer.key
			}
			one = issue(subject, issuer, row[1+i])
			if i == 0 || one.has("trusted") {
				c.trusted = append(c.trusted, one)
			}
			if !one.has("unsent") {
				c.sent = append([]*certificate{one}, c.sent...)
			}
			issuer = subject
		}
		all = append(all, c)
	}
	return all
}
