package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// A step applies a load of size n and verifies the result. It may build on the keys,
// watchers or connections of the previous step, whose n was smaller.
type step func(ctx context.Context, n int) error

// A workload returns the steps for a target with an empty store.
type workload func(*target) step

const (
	rootPrefix = "/registry/"
	keyPrefix  = rootPrefix + "objects/default/"

	// Value sizes in bytes.
	smallValue  = 100
	objectValue = 5000
	megabyte    = 1_000_000

	batchKeys   = 125 // fits the default --max-txn-ops
	fillWorkers = 4
)

// patience is the time after which an operation is considered hung.
var patience time.Duration

var noise = func() string {
	bytes := make([]byte, 32*megabyte)
	rand.NewChaCha8([32]byte{}).Read(bytes)
	return string(bytes)
}()

func keyAt(i int) string { return fmt.Sprintf("%s%016x", keyPrefix, i) }

// valueAt returns incompressible bytes that depend only on the arguments.
func valueAt(i, size int) string {
	at := i * (size + 1) % (len(noise) - size)
	return noise[at : at+size]
}

func expectPair(key, value []byte, i, size int) error {
	if string(key) != keyAt(i) {
		return fail(wrong, "key %q instead of %q", key, keyAt(i))
	}
	if string(value) != valueAt(i, size) {
		return fail(wrong, "key %q has the wrong value", key)
	}
	return nil
}

func expectKV(kv *mvccpb.KeyValue, i, size int) error {
	return expectPair(kv.GetKey(), kv.GetValue(), i, size)
}

func errorOf[T any](_ T, err error) error { return err }

func sleep(ctx context.Context, duration time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(duration):
	}
}

// inParallel calls do for each i in [from, to), with a deadline for each call. It stops
// at the first error.
func inParallel(ctx context.Context, workers, from, to int, do func(ctx context.Context, i int) error) error {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	var taken atomic.Int64
	var group sync.WaitGroup
	start := make(chan struct{})
	for range workers {
		group.Go(func() {
			for <-start; ctx.Err() == nil; {
				i := from + int(taken.Add(1)) - 1
				if i >= to {
					return
				}
				call, cancel := context.WithTimeout(ctx, patience)
				if err := do(call, i); err != nil {
					abort(err)
				}
				cancel()
			}
		})
	}
	close(start)
	group.Wait()
	return context.Cause(ctx)
}

// inBatches splits [from, to) into ranges that fit into one transaction.
func inBatches(ctx context.Context, from, to int, do func(ctx context.Context, from, to int) error) error {
	batches := (to - from + batchKeys - 1) / batchKeys
	return inParallel(ctx, fillWorkers, 0, batches, func(ctx context.Context, i int) error {
		first := from + i*batchKeys
		if err := do(ctx, first, min(first+batchKeys, to)); err != nil {
			return fmt.Errorf("writing key %d: %w", first, err)
		}
		return nil
	})
}

func (t *target) putBatch(ctx context.Context, from, to, size int, options ...clientv3.OpOption) error {
	var puts []clientv3.Op
	for i := from; i < to; i++ {
		puts = append(puts, clientv3.OpPut(keyAt(i), valueAt(i, size), options...))
	}
	return errorOf(t.client.Txn(ctx).Then(puts...).Commit())
}

// fill writes the keys in [from, to).
func (t *target) fill(ctx context.Context, from, to, size int, options ...clientv3.OpOption) error {
	return inBatches(ctx, from, to, func(ctx context.Context, from, to int) error {
		return t.putBatch(ctx, from, to, size, options...)
	})
}

func (t *target) expectKeys(ctx context.Context, want int) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	response, err := t.client.Get(ctx, keyPrefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil {
		return fmt.Errorf("counting keys: %w", err)
	}
	return expectCount("keys in the store", int(response.Count), want)
}

// pool returns a function that distributes its arguments over count connections.
func (t *target) pool(count int) func(i int) (*clientv3.Client, error) {
	clients := make([]func() (*clientv3.Client, error), count)
	for i := range clients {
		clients[i] = sync.OnceValues(func() (*clientv3.Client, error) { return t.connect(t.load) })
	}
	return func(i int) (*clientv3.Client, error) { return clients[i%count]() }
}
