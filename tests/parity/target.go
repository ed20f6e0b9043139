package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

// A server is an installed program and its addresses.
type server struct {
	name                            string
	clientAddr, peerAddr, proxyAddr string
}

// A route is the way in which clients reach the node.
type route int

const (
	direct  route = iota
	secured       // with TLS, as a user other than root
	proxied       // through the server's own gRPC proxy, which has the same memory limit
)

// A target is a running node, and its proxy if it has one.
type target struct {
	mib            int
	name, dir, url string
	tls            *tls.Config
	token          string
	containers     []*container

	// alive is canceled when a container exits, with the reason as its cause.
	alive context.Context
	die   context.CancelCauseFunc

	// load is canceled to close the workload's clients, including this one.
	load     context.Context
	stopLoad context.CancelFunc
	client   *clientv3.Client
}

// start returns a target with an empty store. The flags are passed to the node.
func (s *sandbox) start(ctx context.Context, srv server, via route, mib int, flags ...string) (*target, error) {
	t := &target{name: srv.name, mib: mib, dir: filepath.Join(s.dir, srv.name+"-files")}
	t.alive, t.die = context.WithCancelCause(ctx)
	t.load, t.stopLoad = context.WithCancel(t.alive)
	err := t.startNode(s, srv, via, flags)
	if err == nil && via == secured {
		err = t.enableAuth()
	}
	if err == nil && via == proxied {
		t.url = "http://" + srv.proxyAddr
		err = t.launch(s, srv, "proxy", "grpc-proxy", "start", "--endpoints", srv.clientAddr,
			"--listen-addr", srv.proxyAddr, "--advertise-client-url", srv.proxyAddr,
			"--data-dir", filepath.Join(t.dir, "proxy"))
	}
	if err == nil {
		t.client, err = t.connect(t.load)
	}
	if err != nil {
		t.stop()
		return nil, fmt.Errorf("starting %s: %w", srv.name, err)
	}
	return t, nil
}

func (t *target) startNode(s *sandbox, srv server, via route, flags []string) (err error) {
	if err := os.Mkdir(t.dir, 0o700); err != nil {
		return err
	}
	t.url = "http://" + srv.clientAddr
	if via == secured {
		t.url = "https://" + srv.clientAddr
		cert, key := filepath.Join(t.dir, "cert.pem"), filepath.Join(t.dir, "key.pem")
		if t.tls, err = writeCertificate(cert, key); err != nil {
			return err
		}
		flags = append(flags, "--cert-file", cert, "--key-file", key, "--auth-token-ttl", "3600")
	}
	peer := "http://" + srv.peerAddr
	return t.launch(s, srv, "node", append(flags,
		"--name", "parity", "--data-dir", filepath.Join(t.dir, "node"),
		"--listen-client-urls", t.url, "--advertise-client-urls", t.url,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
		"--initial-cluster", "parity="+peer,
		// The largest rows would otherwise measure the store's default quota.
		"--quota-backend-bytes", "8589934592",
		// etcd logs a warning for every slow request.
		"--log-level", "error")...)
}

// launch starts a container, and waits until t.url serves requests.
func (t *target) launch(s *sandbox, srv server, role string, args ...string) error {
	c, err := s.launch(t.mib, srv.name, args)
	if err != nil {
		return err
	}
	t.containers = append(t.containers, c)
	go func() {
		if <-c.exited; t.alive.Err() == nil {
			t.die(c.exitReason(role))
		}
	}()
	return t.awaitService()
}

func (t *target) stop() {
	t.die(nil)
	for _, c := range t.containers {
		c.remove()
	}
	os.RemoveAll(t.dir)
}

// connect returns a client with its own connection, which is closed when ctx is canceled.
func (t *target) connect(ctx context.Context, options ...grpc.DialOption) (*clientv3.Client, error) {
	client, err := clientv3.New(clientv3.Config{Context: ctx, Endpoints: []string{t.url},
		TLS: t.tls, Token: t.token, DialOptions: options, Logger: zap.NewNop()})
	if err == nil {
		context.AfterFunc(ctx, func() { client.Close() })
	}
	return client, err
}

// awaitService waits until a new client can write a key and read it back.
func (t *target) awaitService() error {
	const interval = 50 * time.Millisecond
	ctx, cancel := context.WithTimeout(t.alive, patience)
	defer cancel()
	client, err := t.connect(ctx, grpc.WithConnectParams(grpc.ConnectParams{
		Backoff:           backoff.Config{BaseDelay: interval, Multiplier: 1, MaxDelay: interval},
		MinConnectTimeout: patience,
	}))
	if err != nil {
		return err
	}
	var first error
	for ; ctx.Err() == nil; sleep(ctx, interval) {
		err := probe(ctx, client)
		if err == nil {
			return nil
		}
		first = cmp.Or(first, err)
	}
	if t.alive.Err() != nil {
		return context.Cause(t.alive)
	}
	return fail(unresponsive, "a new client is not served: %v", first)
}

func probe(ctx context.Context, client *clientv3.Client) error {
	key, value := rootPrefix+"probe", time.Now().String()
	if _, err := client.Put(ctx, key, value); err != nil {
		return err
	}
	response, err := client.Get(ctx, key)
	if err == nil && (len(response.Kvs) != 1 || string(response.Kvs[0].Value) != value) {
		return fail(wrong, "a read does not return the last write")
	}
	return err
}

// attempt runs one step, and checks that the server is still in service afterwards.
// After a failure, the target can only be stopped.
func (t *target) attempt(run step, n int) *failure {
	err := run(t.load, n)
	if err != nil {
		t.stopLoad()
	}
	// The client's error is only a symptom if the server is down.
	if err = cmp.Or(t.awaitService(), err); err != nil {
		return classify(err)
	}
	return nil
}

// explain names the server, and replaces the error if the server has exited.
func (t *target) explain(err error) error {
	return fmt.Errorf("%s: %w", t.name, cmp.Or(context.Cause(t.alive), err))
}
