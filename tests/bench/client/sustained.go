package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// A very large Kubernetes cluster.
const (
	leasePrefix, podPrefix = "/registry/leases/", "/registry/pods/"
	nodeCount, podCount    = 50000, 5000
	leaseShare             = 0.83 // of the writes
	leaseBytes, podBytes   = 500, 10000
	listedPods             = 500
	compactionPeriod       = 20 * time.Second
	keptRevisions          = 100000
)

const (
	// The generator's heap and the windows of its connections grow in this time.
	warmUp = 5 * time.Second
	// With more seconds of writes in progress, the server does not sustain the rate.
	backlogLimitS = 10
)

var (
	programBegan = time.Now()
	ending       sync.Mutex
)

// fallBehind ends the program with the result that the server does not sustain the rate.
func fallBehind(reason string) {
	ending.Lock()
	fmt.Printf("behind=%.0f (%s)\n", time.Since(programBegan).Seconds(), reason)
	os.Exit(0)
}

// createObjects writes count objects, with values cut from those that `objects fill` has written.
// They share three allocations, because each garbage collection would otherwise stall the generator
// for tens of milliseconds.
func createObjects(client *clientv3.Client, prefix string, count, bytes int) []object {
	var contents []byte
	var keys []string
	objects, values := make([]object, count), make([]byte, count*bytes)
	for i, o := range listObjects(client, prefix, bytes) {
		contents, keys = append(contents, o.value...), append(keys, o.key)
		objects[i].revision = o.revision
	}
	for len(keys) < count {
		keys = append(keys, prefix+"more/"+strconv.Itoa(len(keys)))
	}
	joined := strings.Join(keys, "")
	for i, key := range keys {
		o := &objects[i]
		o.key, joined = joined[:len(key)], joined[len(key):]
		o.value, values = values[:bytes], values[bytes:]
		copy(o.value, contents[rand.IntN(len(contents)-bytes):])
	}
	var writers sync.WaitGroup
	for some := range slices.Chunk(objects, count/50) {
		writers.Go(func() {
			for i := range some {
				some[i].update(client, time.Now())
			}
		})
	}
	writers.Wait()
	return objects
}

func listEachSecond(servers []*clientv3.Client, s *series) {
	for range time.Tick(time.Second) {
		began := time.Now()
		page, err := servers[rand.IntN(len(servers))].Get(ctx, podPrefix, clientv3.WithPrefix(), clientv3.WithLimit(listedPods))
		must(err)
		if len(page.Kvs) != listedPods || page.Count != podCount {
			must(errors.New("a list has not returned its pods"))
		}
		s.markSince(began, func(sl *slot) { sl.List = true })
	}
}

// Unlike Kubernetes, this waits until one member has deleted the old versions, to time that.
func compactPeriodically(server *clientv3.Client, s *series) {
	for range time.Tick(compactionPeriod) {
		newest, err := server.Get(ctx, "nothing")
		must(err)
		if revision := newest.Header.Revision - keptRevisions; revision > 0 {
			began := time.Now()
			_, err = server.Compact(ctx, revision, clientv3.WithCompactPhysical())
			must(err)
			s.markSince(began, func(sl *slot) { sl.Compaction = true })
		}
	}
}

func recordUse(server *clientv3.Client, s *series) {
	cpuBefore, _ := serverUse()
	generatorBefore := cpuSeconds()
	for now := range time.Tick(time.Second) {
		cpu, kib := serverUse()
		generator := cpuSeconds()
		status, err := server.Status(ctx, server.Endpoints()[0])
		must(err)
		s.update(now, func(_ *slot, sec *second) {
			sec.MemoryMiB, sec.StoreMiB = kib/1024, float64(status.DbSize)/(1<<20)
			sec.ServersMs += milliseconds(cpu - cpuBefore)
			sec.GeneratorMs += (generator - generatorBefore) * 1e3
		})
		cpuBefore, generatorBefore = cpu, generator
	}
}

// sustained is like kubernetes, but with the objects, lists and compactions of a very large
// cluster, and for runs of any length. The baseline gets only the writes.
func sustained() string {
	// The generator shares the machine's memory with the servers' page cache.
	debug.SetGCPercent(100)
	servers := connectEach()
	leases := createObjects(servers[0], leasePrefix, nodeCount, leaseBytes)
	pods := createObjects(servers[0], podPrefix, podCount, podBytes)
	s := newSeries(time.Now().Add(warmUp), int(*seconds))
	var started, inProgress, events atomic.Int64
	watchers := int64(0)
	if !*isBaseline {
		for _, server := range servers {
			// A member that lagged would report the creation of the objects.
			pods[0].read(server)
			for _, prefix := range []string{leasePrefix, podPrefix} {
				watchAges(server, prefix, func(age time.Duration, lag int64) {
					s.addEvent(age, lag)
					events.Add(1)
				})
			}
			watchers++
		}
		for member, pid := range strings.Split(*serverPIDs, ",") {
			go observeMember(member, pid, s)
		}
		go listEachSecond(servers, s)
		go compactPeriodically(servers[0], s)
		go recordUse(servers[0], s)
	}

	began, generatorBefore := time.Now(), cpuSeconds()
	cpuBefore, _ := serverUse()
	arrive(time.Until(s.began).Seconds()+*seconds, func(due time.Time) {
		late, of := time.Since(due), leases
		started.Add(1)
		if float64(inProgress.Add(1)) > backlogLimitS**rate {
			fallBehind("the writes are queuing up")
		}
		if rand.Float64() > leaseShare {
			of = pods
		}
		of[rand.IntN(len(of))].update(servers[rand.IntN(len(servers))], due)
		inProgress.Add(-1)
		s.addWrite(due, late, time.Since(due))
	})
	took, generator := time.Since(began), cpuSeconds()-generatorBefore
	cpu, _ := serverUse()
	awaitEvents(func() int { return int(events.Load()) }, int(watchers*started.Load()))
	oldestMs, lag, memoryMiB := s.save(*seriesPath)
	return fmt.Sprintf("rate=%.0f cores=%.2f generator=%.2f p50=%.2f p99=%.1f p999=%.1f oldest=%.0f lag=%d mib=%.0f late=%.2f",
		float64(s.latencies.count()) / *seconds, (cpu-cpuBefore).Seconds()/took.Seconds(), generator/took.Seconds(),
		s.latencies.ms(0.5), s.latencies.ms(0.99), s.latencies.ms(0.999), oldestMs, lag, memoryMiB, s.delays.ms(0.99))
}
