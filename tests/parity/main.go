// Finds the load at which cofre and etcd fail with the same memory. parity.sh starts this
// program, and README.md describes it.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"
)

var (
	cofreFlag   = flag.String("cofre", "", "path of cofre")
	etcdFlag    = flag.String("etcd", "", "path of etcd")
	serversFlag = flag.String("servers", "cofre etcd", "servers to run")
	rowsFlag    = flag.String("rows", "*", "names of rows, or shell patterns")
	memoryFlag  = flag.String("memory", "", "memory limits in MiB; the default depends on the mode")
	portsFlag   = flag.String("ports", "", "three free ports for each server")
	pageFlag    = flag.String("page", "", "Markdown file whose table is replaced")
)

// A suite is one run of this program.
type suite struct {
	*sandbox
	servers        []server
	rows           []row
	memories       []int // MiB
	passed, failed int
}

var modes = map[string]struct {
	run      func(*suite, context.Context) error
	memories string
	patience time.Duration
}{
	"full":      {(*suite).full, "128 512 2048", time.Minute},
	"short":     {(*suite).short, "128", 10 * time.Minute},
	"lock-cost": {(*suite).lockCost, "2048", time.Minute},
}

func parseMemories(list string) ([]int, error) {
	var memories []int
	for word := range strings.FieldsSeq(list) {
		mib, err := strconv.Atoi(word)
		if err != nil || mib < baseMemory/2 {
			return nil, fmt.Errorf("memory must be a number of MiB, at least %d: %q", baseMemory/2, word)
		}
		memories = append(memories, mib)
	}
	return memories, nil
}

func (s *suite) installServers() error {
	paths := map[string]string{"cofre": *cofreFlag, "etcd": *etcdFlag}
	ports := strings.Fields(*portsFlag)
	for name := range strings.FieldsSeq(*serversFlag) {
		if paths[name] == "" {
			return fmt.Errorf("no binary for server %q; the servers are cofre and etcd", name)
		}
		if len(ports) < 3 {
			return errors.New("each server needs three ports")
		}
		if err := s.install(name, paths[name]); err != nil {
			return err
		}
		const host = "127.0.0.1:"
		s.servers = append(s.servers, server{name, host + ports[0], host + ports[1], host + ports[2]})
		ports = ports[3:]
	}
	return nil
}

func (s *suite) run(ctx context.Context) (err error) {
	mode, ok := modes[flag.Arg(0)]
	if !ok {
		return errors.New("the mode must be full, short or lock-cost")
	}
	patience = mode.patience
	if s.rows, err = selectRows(strings.Fields(*rowsFlag)); err != nil {
		return err
	}
	if s.memories, err = parseMemories(cmp.Or(*memoryFlag, mode.memories)); err != nil {
		return err
	}
	if s.sandbox, err = newSandbox(); err != nil {
		return err
	}
	defer s.sandbox.remove()
	if err := s.installServers(); err != nil {
		return err
	}
	return mode.run(s, ctx)
}

// record counts one verdict. A nil problem means that the test passed.
func (s *suite) record(test string, problem error) {
	if problem == nil {
		s.passed++
		fmt.Println("ok", test)
	} else {
		s.failed++
		fmt.Printf("FAILED: %s: %v\n", test, problem)
	}
}

func main() {
	flag.Parse()
	// A signal only cancels the context, so that deferred calls remove the containers.
	// SIGPIPE is ignored for the same reason; it cannot cancel, because sockets raise it too.
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	signal.Ignore(syscall.SIGPIPE)
	var s suite
	if err := s.run(ctx); err != nil {
		s.record("the run is incomplete", err)
	}
	fmt.Printf("parity: %d passed, %d failed\n", s.passed, s.failed)
	if s.failed > 0 {
		os.Exit(1)
	}
}
