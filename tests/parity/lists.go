package main

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// list reads the first keys of the store in one request.
func list(ctx context.Context, client *clientv3.Client, keys int) error {
	response, err := client.Get(ctx, keyPrefix, clientv3.WithRange(keyAt(keys)))
	if err != nil {
		return err
	}
	for i, kv := range response.Kvs {
		if err := expectKV(kv, i, objectValue); err != nil {
			return err
		}
	}
	return expectCount("listed keys", len(response.Kvs), keys)
}

func (t *target) listGRPC(ctx context.Context, keys int) error { return list(ctx, t.client, keys) }

// growingList lists n MB of values.
func growingList(read func(t *target, ctx context.Context, keys int) error) workload {
	return func(t *target) step {
		stored := 0
		return func(ctx context.Context, n int) error {
			keys := n * megabyte / objectValue
			if err := t.fill(ctx, stored, keys, objectValue); err != nil {
				return err
			}
			stored = keys
			ctx, cancel := context.WithTimeout(ctx, patience)
			defer cancel()
			return read(t, ctx, keys)
		}
	}
}

// A pace returns the fraction of a reader's total delay that is due after it has received
// the given fraction of a response.
type pace func(received float64) float64

func steadily(received float64) float64 { return min(received, 1) }

func withPause(received float64) float64 {
	if received < 0.01 {
		return 0
	}
	return 1
}

// A slowConn delays its reads. This has to happen below gRPC, which always drains the socket.
type slowConn struct {
	net.Conn
	ctx            context.Context
	pace           pace
	received, size int
	slept, delay   time.Duration
}

func (c *slowConn) Read(buffer []byte) (int, error) {
	due := time.Duration(c.pace(float64(c.received)/float64(c.size)) * float64(c.delay))
	if due > c.slept {
		began := time.Now()
		sleep(c.ctx, due-c.slept)
		c.slept += time.Since(began)
	}
	n, err := c.Conn.Read(buffer)
	c.received += n
	return n, err
}

func (t *target) listSlowly(ctx context.Context, keys int, p pace, delay time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, delay+patience)
	defer cancel()
	var dials atomic.Int32
	client, err := t.connect(ctx, grpc.WithContextDialer(func(dial context.Context, addr string) (net.Conn, error) {
		// The client would hide a disconnection by repeating the request.
		if dials.Add(1) > 1 {
			cancel()
		}
		conn, err := new(net.Dialer).DialContext(dial, "tcp", addr)
		if err != nil {
			return nil, err
		}
		// With a small buffer, the unread data stays in the server.
		conn.(*net.TCPConn).SetReadBuffer(256 << 10)
		return &slowConn{Conn: conn, ctx: ctx, pace: p, size: keys * objectValue, delay: delay}, nil
	}))
	if err == nil {
		err = list(ctx, client, keys)
	}
	if dials.Load() > 1 {
		return fail(disconnected, "the server closed the reader's connection")
	}
	return err
}

// slowReader delays a list by n seconds. The list has 15% of the size of the memory, which
// is close to the largest that etcd serves.
func slowReader(p pace) workload {
	return func(t *target) step {
		stored, keys := 0, t.mib<<20*15/100/objectValue
		return func(ctx context.Context, n int) error {
			if err := t.fill(ctx, stored, keys, objectValue); err != nil {
				return err
			}
			stored = keys
			return t.listSlowly(ctx, keys, p, time.Duration(n)*time.Second)
		}
	}
}
