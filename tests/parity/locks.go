package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
)

var lockName = strings.TrimSuffix(keyPrefix, "/")

// A lockMethod takes the lock, and returns the holder's key.
type lockMethod struct {
	name string
	lock func(context.Context, *concurrency.Session) (string, error)
}

var lockMethods = []lockMethod{
	{"`concurrency.Mutex`", func(ctx context.Context, session *concurrency.Session) (string, error) {
		mutex := concurrency.NewMutex(session, lockName)
		err := mutex.Lock(ctx)
		return mutex.Key(), err
	}},
	{"Lock RPC", func(ctx context.Context, session *concurrency.Session) (string, error) {
		response, err := v3lockpb.NewLockClient(session.Client().ActiveConnection()).Lock(ctx,
			&v3lockpb.LockRequest{Name: []byte(lockName), Lease: int64(session.Lease())})
		return string(response.GetKey()), err
	}},
}

// ageLock leaves one deleted key for each use in [from, to), as a session per use does.
// Real uses would take hours, because each one scans the keys of all earlier ones.
func (t *target) ageLock(ctx context.Context, from, to int) error {
	return inBatches(ctx, from, to, func(ctx context.Context, from, to int) error {
		if err := t.putBatch(ctx, from, to, 0); err != nil {
			return err
		}
		response, err := t.client.Delete(ctx, keyAt(from), clientv3.WithRange(keyAt(to)))
		if err != nil {
			return err
		}
		return expectCount("deleted keys", int(response.Deleted), to-from)
	})
}

// useLock takes and releases the lock with a new session. It returns the time to take it.
func (t *target) useLock(ctx context.Context, method lockMethod) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	session, err := concurrency.NewSession(t.client, concurrency.WithContext(ctx), concurrency.WithTTL(leaseTTL))
	if err != nil {
		return 0, err
	}
	defer session.Orphan()
	began := time.Now()
	key, err := method.lock(ctx, session)
	elapsed := time.Since(began)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", method.name, err)
	}
	holder, err := t.client.Get(ctx, key)
	if err != nil {
		return 0, err
	}
	if len(holder.Kvs) != 1 || holder.Kvs[0].Lease != int64(session.Lease()) {
		return 0, fail(wrong, "%s: the session does not hold the lock", method.name)
	}
	return elapsed, session.Close()
}

// lockHistory takes a free lock after n uses.
func lockHistory(t *target) step {
	uses := 0
	return func(ctx context.Context, n int) error {
		if err := t.ageLock(ctx, uses, n); err != nil {
			return err
		}
		uses = n
		for _, method := range lockMethods {
			if _, err := t.useLock(ctx, method); err != nil {
				return err
			}
		}
		return t.expectKeys(ctx, 0)
	}
}

// medianLockTimes returns a table cell in milliseconds. It alternates between the targets,
// so that changes in the machine's speed affect them equally.
func medianLockTimes(targets []*target, method lockMethod) (string, error) {
	const samples = 51
	times := make([][]time.Duration, len(targets))
	for range samples {
		for i, t := range targets {
			elapsed, err := t.useLock(t.load, method)
			if err != nil {
				return "", t.explain(err)
			}
			times[i] = append(times[i], elapsed)
		}
	}
	var medians []string
	for _, series := range times {
		slices.Sort(series)
		medians = append(medians, milliseconds(series[samples/2]))
	}
	return strings.Join(medians, " / "), nil
}

// lockCost reports the time to take a free lock. Only an error makes it fail.
func (s *suite) lockCost(ctx context.Context) error {
	var targets []*target
	for _, srv := range s.servers {
		t, err := s.start(ctx, srv, direct, slices.Max(s.memories))
		if err != nil {
			return err
		}
		defer t.stop()
		targets = append(targets, t)
	}
	figures := table{{"Earlier uses"}}
	for _, method := range lockMethods {
		figures[0] = append(figures[0], method.name+", ms")
	}
	aged := 0
	for _, uses := range []int{10_000, 100_000, 1_000_000} {
		for _, t := range targets {
			if err := t.ageLock(t.load, aged, uses); err != nil {
				return t.explain(err)
			}
		}
		aged = uses
		cells := []string{withCommas(uses)}
		for _, method := range lockMethods {
			cell, err := medianLockTimes(targets, method)
			if err != nil {
				return err
			}
			cells = append(cells, cell)
			s.record(fmt.Sprintf("%s after %s uses: %s ms", method.name, cells[0], cell), nil)
		}
		figures = append(figures, cells)
	}
	return figures.publish("lock-cost")
}
