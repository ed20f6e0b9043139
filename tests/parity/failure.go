package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// A kind is a way to fail, as the table names it. cofre is only allowed to reject.
type kind string

const (
	rejected     kind = "rejected"
	killed       kind = "OOM"
	exited       kind = "exit"
	unresponsive kind = "unresponsive"
	timedOut     kind = "timeout"
	disconnected kind = "disconnected"
	lostEvents   kind = "lost events"
	wrong        kind = "wrong result"
	otherError   kind = "error"
)

type failure struct {
	kind   kind
	detail string
}

func (f *failure) Error() string { return fmt.Sprintf("%s: %.300s", f.kind, f.detail) }

func fail(k kind, format string, args ...any) *failure {
	return &failure{k, strings.Join(strings.Fields(fmt.Sprintf(format, args...)), " ")}
}

// classify converts an error, which must not be nil.
func classify(err error) *failure {
	if known, ok := errors.AsType[*failure](err); ok {
		// The wrapping errors say which part of the step failed.
		return &failure{known.kind, strings.TrimSuffix(err.Error(), known.Error()) + known.detail}
	}
	code := status.Code(err)
	if etcdError, ok := errors.AsType[rpctypes.EtcdError](err); ok {
		code = etcdError.Code()
	}
	switch {
	case code == codes.ResourceExhausted:
		return fail(rejected, "%v", err)
	case code == codes.DeadlineExceeded, errors.Is(err, context.DeadlineExceeded),
		strings.Contains(err.Error(), "request timed out"):
		return fail(timedOut, "%v", err)
	}
	return fail(otherError, "%v", err)
}

// undelivered converts a watcher's error after a write was committed. It is then too late
// for a rejection.
func undelivered(err error) error {
	if f := classify(err); f.kind == rejected {
		return &failure{lostEvents, f.detail}
	}
	return err
}

func expectCount(what string, got, want int) error {
	if got != want {
		return fail(wrong, "%d %s instead of %d", got, what, want)
	}
	return nil
}
