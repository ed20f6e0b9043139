package main

import (
	"context"
	"fmt"
	"runtime/debug"
	"strings"
	"time"
)

// A result is the breaking point of one server in one row.
type result struct {
	reached  int      // the largest size that worked, or 0
	failedAt int      // the size at which the failure occurred
	failure  *failure // nil if the server reached the cap
}

func (r result) String() string {
	if r.failure == nil {
		return withCommas(r.reached) + "+"
	}
	return fmt.Sprintf("%s (%s)", withCommas(r.reached), r.failure.kind)
}

// climb doubles the size from first to last, and stops at a failure. An error means that
// the test itself could not run.
func (s *suite) climb(ctx context.Context, srv server, r row, mib, first, last int, flags ...string) (res result, err error) {
	var t *target
	var run step
	stop := func() {
		if t != nil {
			t.stop()
			t, run = nil, nil
			debug.FreeOSMemory()
		}
	}
	defer stop()
	for n := first; res.reached < last; n = min(2*n, last) {
		began := time.Now()
		if t == nil {
			if t, err = s.start(ctx, srv, r.route, mib, flags...); err != nil {
				return res, err
			}
			run = r.workload(t)
		}
		problem := t.attempt(run, n)
		if ctx.Err() != nil {
			return res, context.Cause(ctx)
		}
		fmt.Printf("   %-5s %9s %5.1f s  ", srv.name, withCommas(n), time.Since(began).Seconds())
		if problem != nil {
			fmt.Println(problem)
			return result{res.reached, n, problem}, nil
		}
		fmt.Println("served")
		res.reached = n
		if r.fresh {
			stop()
		}
	}
	return res, nil
}

// search finds a breaking point. If the first size already fails, it tries smaller ones.
func (s *suite) search(ctx context.Context, srv server, r row, mib int) (result, error) {
	first, last := r.bounds(mib)
	res, err := s.climb(ctx, srv, r, mib, first, last)
	for n := first / 2; err == nil && res.reached == 0 && n >= max(first/8, 1); n /= 2 {
		var smaller result
		smaller, err = s.climb(ctx, srv, r, mib, n, n)
		res.reached = smaller.reached
		// A rejection must not hide a crash at a larger size.
		if smaller.failure != nil && res.failure.kind == rejected {
			res = smaller
		}
	}
	return res, err
}

// verdict returns nil if cofre passes. If etcd did not run, its result is zero.
func verdict(cofre, etcd result) error {
	switch {
	case cofre.failure == nil:
		return nil
	case cofre.reached < etcd.reached:
		return fmt.Errorf("cofre reaches %s and etcd %s; %w", withCommas(cofre.reached), withCommas(etcd.reached), cofre.failure)
	case cofre.failure.kind != rejected:
		return fmt.Errorf("cofre neither serves nor rejects %s; %w", withCommas(cofre.failedAt), cofre.failure)
	case cofre.reached == 0:
		return fmt.Errorf("cofre serves no size; %w", cofre.failure)
	}
	return nil
}

// compare runs one row with one memory limit, and returns its table cell.
func (s *suite) compare(ctx context.Context, r row, mib int) (string, error) {
	if r.route == proxied && mib > maxProxyMemory && *memoryFlag == "" {
		return "not run", nil
	}
	test := r.name + " with " + memoryLabel(mib)
	_, last := r.bounds(mib)
	fmt.Printf("-- %s: %s (cap: %s)\n", test, r.title, withCommas(last))
	results := map[string]result{}
	var figures []string
	for _, srv := range s.servers {
		res, err := s.search(ctx, srv, r, mib)
		if err != nil {
			return "", err
		}
		results[srv.name] = res
		figures = append(figures, res.String())
	}
	if cofre, ok := results["cofre"]; ok {
		s.record(test, verdict(cofre, results["etcd"]))
	}
	return strings.Join(figures, " / "), nil
}

func (s *suite) full(ctx context.Context) error {
	figures := table{{"Workload"}}
	for _, r := range s.rows {
		figures = append(figures, []string{r.title})
	}
	for _, mib := range s.memories {
		figures[0] = append(figures[0], memoryLabel(mib))
		for i, r := range s.rows {
			cell, err := s.compare(ctx, r, mib)
			if err != nil {
				return err
			}
			figures[i+1] = append(figures[i+1], cell)
		}
	}
	return figures.publish("breaking-points")
}

// short requires fixed sizes, because etcd's breaking points depend on timing.
func (s *suite) short(ctx context.Context) error {
	for _, r := range s.rows {
		if r.short == 0 {
			continue
		}
		fmt.Printf("-- %s: %s\n", r.name, r.title)
		for _, srv := range s.servers {
			var flags []string
			if srv.name == "cofre" {
				// This raises the request timeout from 7 s to 105 s. It would delay etcd's start.
				flags = []string{"--election-timeout", "50000"}
			}
			res, err := s.climb(ctx, srv, r, baseMemory, r.short, r.short, flags...)
			if err != nil {
				return err
			}
			var problem error
			if res.failure != nil {
				problem = res.failure
			}
			s.record(r.name+" on "+srv.name, problem)
		}
	}
	return nil
}
