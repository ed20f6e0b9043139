package main

import (
	"context"
	"errors"
	"io"
	"strings"
	"syscall"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// nextEvents returns the events of the next response. The context must be that of the watch.
func nextEvents(ctx context.Context, channel clientv3.WatchChan) ([]*clientv3.Event, error) {
	response, ok := <-channel
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case !ok:
		return nil, fail(lostEvents, "a watch ended without an error")
	case response.Err() != nil:
		return nil, fail(rejected, "a watch was canceled: %v", response.Err())
	}
	return response.Events, nil
}

// watch returns once the server has created the watcher.
func watch(ctx context.Context, client *clientv3.Client, key string, options ...clientv3.OpOption) (clientv3.WatchChan, error) {
	channel := client.Watch(ctx, key, append(options, clientv3.WithCreatedNotify())...)
	return channel, errorOf(nextEvents(ctx, channel))
}

// A receiver waits for a watcher's next response, which must have exactly one event.
type receiver func() (key, value []byte, err error)

func watchKey(ctx context.Context, client *clientv3.Client, key string) (receiver, error) {
	channel, err := watch(ctx, client, key)
	return func() ([]byte, []byte, error) {
		events, err := nextEvents(ctx, channel)
		if err == nil {
			err = expectCount("events", len(events), 1)
		}
		if err != nil {
			return nil, nil, err
		}
		return events[0].Kv.Key, events[0].Kv.Value, nil
	}, err
}

// forWatchers calls do for each i in [from, to). Watches outlive these calls and so cannot
// have deadlines. A call that hangs is interrupted by stopping the whole load instead.
func (t *target) forWatchers(ctx context.Context, from, to int, do func(i int) error) error {
	const workers = 32
	err := inParallel(ctx, workers, from, to, func(call context.Context, i int) error {
		done := make(chan error, 1)
		go func() { done <- do(i) }()
		select {
		case err := <-done:
			return err
		case <-call.Done():
			return fail(timedOut, "watcher %d received no response", i)
		}
	})
	if err != nil {
		t.stopLoad()
	}
	return err
}

// growingAudience adds watchers until there are n, and then sends an event to each.
func (t *target) growingAudience(open func(ctx context.Context, i int, key string) (receiver, error)) step {
	const watchersPerKey = 10
	var receivers []receiver
	size := smallValue
	return func(ctx context.Context, n int) error {
		opened := len(receivers)
		receivers = append(receivers, make([]receiver, n-opened)...)
		err := t.forWatchers(ctx, opened, n, func(i int) (err error) {
			receivers[i], err = open(ctx, i, keyAt(i/watchersPerKey))
			return err
		})
		if err != nil {
			return err
		}
		size++ // distinguishes these events from those of the previous step
		if err := t.fill(ctx, 0, n/watchersPerKey+1, size); err != nil {
			return err
		}
		return t.forWatchers(ctx, 0, n, func(i int) error {
			key, value, err := receivers[i]()
			if err != nil {
				return undelivered(err)
			}
			return expectPair(key, value, i/watchersPerKey, size)
		})
	}
}

// watchers creates n watchers on a few connections.
func watchers(t *target) step {
	clientFor := t.pool(32)
	return t.growingAudience(func(ctx context.Context, i int, key string) (receiver, error) {
		client, err := clientFor(i)
		if err != nil {
			return nil, err
		}
		return watchKey(ctx, client, key)
	})
}

// connectionError classifies the error of a connection's first request. Closing a new
// connection is a valid way to reject it.
func connectionError(err error) error {
	if strings.Contains(err.Error(), syscall.EMFILE.Error()) {
		return fail(otherError, "the test needs a higher ulimit -n: %v", err)
	}
	if status.Code(err) == codes.Unavailable || errors.Is(err, io.EOF) ||
		errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) {
		return fail(rejected, "a new connection was closed: %v", err)
	}
	return err
}

// connections opens n gRPC connections, each of which reads a key and then watches it.
func connections(t *target) step {
	return t.growingAudience(func(ctx context.Context, _ int, key string) (receiver, error) {
		client, err := t.connect(ctx)
		if err != nil {
			return nil, err
		}
		// Unlike client.Get, this call does not retry if the connection is rejected.
		_, err = etcdserverpb.NewKVClient(client.ActiveConnection()).Range(ctx,
			&etcdserverpb.RangeRequest{Key: []byte(key)}, grpc.WaitForReady(false))
		if err != nil {
			return nil, connectionError(err)
		}
		return watchKey(ctx, client, key)
	})
}
