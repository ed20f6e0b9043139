package main

import (
	"cmp"
	"context"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// expectRemoval checks the store after a request that should remove all n keys has
// returned err. A rejected request must have no effect.
func (t *target) expectRemoval(ctx context.Context, n int, err error) error {
	if err == nil {
		return t.expectKeys(ctx, 0)
	}
	err = fmt.Errorf("removing the keys: %w", err)
	if classify(err).kind == rejected {
		return cmp.Or(t.expectKeys(ctx, n), err)
	}
	return err
}

func (t *target) deleteAll(ctx context.Context, n int) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	response, err := t.client.Delete(ctx, keyPrefix, clientv3.WithPrefix())
	if err == nil {
		err = expectCount("deleted keys", int(response.Deleted), n)
	}
	return t.expectRemoval(ctx, n, err)
}

// deletion deletes n keys with one request.
func deletion(t *target) step {
	return func(ctx context.Context, n int) error {
		if err := t.fill(ctx, 0, n, smallValue); err != nil {
			return err
		}
		return t.deleteAll(ctx, n)
	}
}

func expectDeleteEvents(ctx context.Context, channel clientv3.WatchChan, n, size int) error {
	seen := 0
	for seen < n {
		events, err := nextEvents(ctx, channel)
		if err != nil {
			// Events that exceed the memory may end the watch, with an error that its client sees.
			return fmt.Errorf("after %d events: %w", seen, err)
		}
		for _, event := range events {
			if event.Type != clientv3.EventTypeDelete {
				return fail(wrong, "event %d is not a deletion", seen)
			}
			if err := cmp.Or(expectKV(event.Kv, seen, 0), expectKV(event.PrevKv, seen, size)); err != nil {
				return err
			}
			seen++
		}
	}
	return expectCount("events", seen, n)
}

// watchedDeletion deletes n keys while another client watches them with prev_kv.
func watchedDeletion(size int) workload {
	return func(t *target) step {
		return func(ctx context.Context, n int) error {
			if err := t.fill(ctx, 0, n, size); err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(ctx, patience)
			defer cancel()
			watcher, err := t.connect(ctx)
			if err != nil {
				return err
			}
			channel, err := watch(ctx, watcher, keyPrefix, clientv3.WithPrefix(), clientv3.WithPrevKV())
			if err != nil {
				return err
			}
			if err := t.deleteAll(ctx, n); err != nil {
				return err
			}
			return expectDeleteEvents(ctx, channel, n, size)
		}
	}
}

// leaseTTL is so many seconds that no lease expires during a run.
const leaseTTL = 86400

// leasedKeys attaches n keys to a lease, and revokes it.
func leasedKeys(t *target) step {
	return func(ctx context.Context, n int) error {
		grant, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		lease, err := t.client.Grant(grant, leaseTTL)
		if err != nil {
			return err
		}
		if err := t.fill(ctx, 0, n, smallValue, clientv3.WithLease(lease.ID)); err != nil {
			return err
		}
		if err := t.expectKeys(ctx, n); err != nil {
			return err
		}
		revoke, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		return t.expectRemoval(ctx, n, errorOf(t.client.Revoke(revoke, lease.ID)))
	}
}

// writers keeps n puts in progress, until each writer has completed two on average.
func writers(size int) workload {
	return func(t *target) step {
		clientFor := t.pool(64)
		stored := 0
		return func(ctx context.Context, n int) error {
			from := stored
			stored += 2 * n
			err := inParallel(ctx, n, from, stored, func(ctx context.Context, i int) error {
				client, err := clientFor(i)
				if err != nil {
					return err
				}
				return errorOf(client.Put(ctx, keyAt(i), valueAt(i, size)))
			})
			if err != nil {
				return err
			}
			return t.expectKeys(ctx, stored)
		}
	}
}
