// Compares the verdicts of cofre and etcd on certificate chains. A verdict has
// three signs, + for accepted and - for rejected: on the client port, on the
// peer port, and by the command-line tool. Files go to the current directory.
//
//	chains [FLAG...] COFRE COFRECTL ETCD ETCDCTL
package main

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/big"
	"net"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	// etcd reads its CA file only once, so this many chains share a file.
	batchSize = 200
	// Only ends a run that hangs.
	patience = 2 * time.Minute
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func writeCertificates(path string, list []*certificate) {
	var text []byte
	for _, c := range list {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.der})...)
	}
	check(os.WriteFile(path, text, 0o600))
}

func keyPair(sent []*certificate) *tls.Certificate {
	pair := &tls.Certificate{PrivateKey: sent[0].subject.key}
	for _, c := range sent {
		pair.Certificate = append(pair.Certificate, c.der)
	}
	return pair
}

// writeFiles writes the nodes' certificate, and their CA file and CRL.
func writeFiles(own *certificate, batch []*chain) {
	writeCertificates("node.pem", []*certificate{own})
	check(os.WriteFile("node.key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY",
		Bytes: must(x509.MarshalPKCS8PrivateKey(own.subject.key))}), 0o600))
	trusted := []*certificate{own}
	list := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: time.Now(),
		NextUpdate: time.Now().AddDate(0, 1, 0)}
	for _, c := range batch {
		trusted = append(trusted, c.trusted...)
		for _, one := range slices.Concat(c.sent, c.trusted) {
			if one.has("revoked") {
				list.RevokedCertificateEntries = append(list.RevokedCertificateEntries,
					x509.RevocationListEntry{SerialNumber: one.serial, RevocationTime: time.Now()})
			}
		}
	}
	writeCertificates("cas.pem", trusted)
	check(os.WriteFile("revoked.der", must(x509.CreateRevocationList(rand.Reader, list,
		must(x509.ParseCertificate(own.der)), own.subject.key)), 0o600))
}

// launch starts a program that cannot outlive this one, and returns the
// function that ends it.
func launch(log string, words ...string) (stop func()) {
	output := must(os.Create(log))
	defer output.Close()
	command := exec.Command(words[0], words[1:]...)
	command.Env = []string{} // no proxy, and no settings of the user
	command.Stdout, command.Stderr = output, output
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check(command.Start())
	return func() {
		command.Process.Kill()
		command.Wait()
	}
}

type product struct {
	name, server, tool string
	port               int // for clients; the next one is for peers
}

func (p *product) start(own *certificate) (stop func()) {
	client := fmt.Sprint("https://127.0.0.1:", p.port)
	peer := fmt.Sprint("https://127.0.0.1:", p.port+1)
	check(os.RemoveAll(p.name + ".data"))
	stop = launch(p.name+".log", append([]string{p.server}, strings.Fields(
		"--name m --data-dir "+p.name+".data --initial-cluster m="+peer+
			" --listen-client-urls "+client+" --advertise-client-urls "+client+
			" --listen-peer-urls "+peer+" --initial-advertise-peer-urls "+peer+
			" --cert-file node.pem --key-file node.key --trusted-ca-file cas.pem"+
			" --client-cert-auth --client-crl-file revoked.der"+
			" --peer-cert-file node.pem --peer-key-file node.key"+
			" --peer-trusted-ca-file cas.pem --peer-client-cert-auth"+
			" --peer-crl-file revoked.der")...)...)
	for end := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		signs, err := p.askPorts([]*certificate{own}, tls.VersionTLS13)
		if signs == "++" {
			return stop
		} else if time.Now().After(end) {
			panic(fmt.Sprint(p.name, " does not serve: ", err, "\n",
				string(must(os.ReadFile(p.name+".log")))))
		}
	}
}

// sign distinguishes a rejection from a hang.
func sign(err error) string {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		panic(err)
	} else if err != nil {
		return "-"
	}
	return "+"
}

// askPorts sends a request with these certificates to both ports.
func (p *product) askPorts(sent []*certificate, version uint16) (signs string, err error) {
	for _, port := range []int{p.port, p.port + 1} {
		socket, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
		if err != nil {
			return "", err
		}
		socket.SetDeadline(time.Now().Add(patience))
		session := tls.Client(socket, &tls.Config{InsecureSkipVerify: true, MaxVersion: version,
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
				return keyPair(sent), nil
			}})
		_, err = session.Write([]byte("GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n"))
		const wanted = "HTTP/1.1 200"
		status := make([]byte, len(wanted))
		if err == nil {
			_, err = io.ReadFull(session, status)
		}
		if err == nil && string(status) != wanted {
			err = errors.New("cofre reports a wrong address with a status")
		}
		socket.Close()
		signs += sign(err)
	}
	return signs, nil
}

// askTool presents the chain as a server's. The tool has accepted it if it
// completes the handshake.
func (p *product) askTool(c *chain) string {
	listener := must(net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}))
	defer listener.Close()
	writeCertificates("ca.pem", c.trusted)
	defer launch("tool.log", p.tool, "--cacert", "ca.pem", "--dial-timeout", patience.String(),
		"--command-timeout", patience.String(), "--endpoints",
		fmt.Sprint("https://", c.host, ":", listener.Addr().(*net.TCPAddr).Port), "get", "x")()
	listener.SetDeadline(time.Now().Add(patience))
	socket := must(listener.Accept())
	defer socket.Close()
	socket.SetDeadline(time.Now().Add(patience))
	return sign(tls.Server(socket, &tls.Config{MaxVersion: c.version, NextProtos: []string{"h2"},
		SessionTicketsDisabled: true,
		Certificates:           []tls.Certificate{*keyPair(c.sent)}}).Handshake())
}

func (p *product) verdict(c *chain) string {
	return must(p.askPorts(c.sent, c.version)) + p.askTool(c)
}

// withoutRevokedCAs returns etcd's verdict if the peer omits its revoked CAs.
// etcd rejects a peer that sends one even if its chain does not need it.
func (p *product) withoutRevokedCAs(c *chain, verdict string) string {
	sent := slices.DeleteFunc(slices.Clone(c.sent),
		func(one *certificate) bool { return one != c.sent[0] && one.has("revoked") })
	return must(p.askPorts(sent, c.version)) + verdict[2:]
}

func main() {
	runtime.LockOSThread() // Pdeathsig applies when the starting thread ends
	count := flag.Int("count", 1, "number of generated chains")
	seed := flag.Int("seed", 1, "seed of the first chain")
	port := flag.Int("port", 0, "first of four free ports")
	isVerbose := flag.Bool("verbose", false, "print every verdict")
	flag.Parse()
	cofre := &product{"cofre", flag.Arg(0), flag.Arg(1), *port}
	etcd := &product{"etcd", flag.Arg(2), flag.Arg(3), *port + 2}
	node := newEntity("node", "p256")
	own := issue(node, node, "ca ku=sign+cert skid san=ip:127.0.0.1")
	all := differences()
	for i := range *count {
		all = append(all, generate(*seed+i))
	}
	failed, omitted, verdicts := 0, 0, map[string]int{}
	for batch := range slices.Chunk(all, batchSize) {
		writeFiles(own, batch)
		stopCofre, stopEtcd := cofre.start(own), etcd.start(own)
		for _, c := range batch {
			ours, theirs := cofre.verdict(c), etcd.verdict(c)
			if *isVerbose {
				fmt.Printf("%s: cofre %s, etcd %s\n", c.name, ours, theirs)
			}
			isRight := ours == c.ours && theirs == c.theirs
			if c.ours == "" {
				verdicts[theirs]++
				isRight = ours == theirs
				if !isRight && ours == etcd.withoutRevokedCAs(c, theirs) {
					isRight = true
					omitted++
				}
			}
			if !isRight {
				failed++
				fmt.Printf("not ok: %s: cofre %s, etcd %s\n%s", c.name, ours, theirs, c)
			}
		}
		stopCofre()
		stopEtcd()
	}
	fmt.Printf("etcd's verdicts: %s; %d differ only because of a revoked CA that is not needed\n",
		strings.TrimPrefix(fmt.Sprint(verdicts), "map"), omitted)
	fmt.Printf("chains: %d passed, %d failed\n", len(all)-failed, failed)
	if failed > 0 {
		os.Exit(1)
	}
}
