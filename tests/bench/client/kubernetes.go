package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// The two kinds of objects that make most of a Kubernetes cluster's writes.
var kinds = []struct {
	prefix string
	share  float64
	bytes  int // about the mean size of the real objects, for the baseline
}{
	{"/registry/leases/", 0.87, 500},
	{"/registry/pods/", 0.13, 7000},
}

// An object as an API server has it in its cache. The mutex is held during a write.
type object struct {
	sync.Mutex
	key      string
	value    []byte // begins with the time of the write
	revision int64
}

type durations struct {
	sync.Mutex
	all []time.Duration
}

func (d *durations) add(took time.Duration) {
	d.Lock()
	defer d.Unlock()
	d.all = append(d.all, took)
}

func (d *durations) reset() {
	d.Lock()
	defer d.Unlock()
	d.all = d.all[:0]
}

func (d *durations) count() int {
	d.Lock()
	defer d.Unlock()
	return len(d.all)
}

func (d *durations) ms(percent int) float64 {
	d.Lock()
	defer d.Unlock()
	if len(d.all) == 0 {
		return 0
	}
	slices.Sort(d.all)
	return d.all[(len(d.all)-1)*percent/100].Seconds() * 1e3
}

func listObjects(client *clientv3.Client, prefix string, bytes int) (objects []*object) {
	if *isBaseline {
		for i := range 2500 {
			objects = append(objects, &object{key: prefix + strconv.Itoa(i), value: []byte(noise[:bytes])})
		}
		return objects
	}
	for from := prefix; ; from = objects[len(objects)-1].key + "\x00" {
		page, err := client.Get(ctx, from, clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix)), clientv3.WithLimit(500))
		must(err)
		for _, kv := range page.Kvs {
			objects = append(objects, &object{key: string(kv.Key), value: kv.Value, revision: kv.ModRevision})
		}
		if len(objects) == 0 {
			must(errors.New("the store has nothing under " + prefix))
		}
		if !page.More {
			return objects
		}
	}
}

func (o *object) update(client *clientv3.Client, now time.Time) {
	o.Lock()
	defer o.Unlock()
	binary.LittleEndian.PutUint64(o.value, uint64(now.UnixNano()))
	write := func() (*clientv3.TxnResponse, error) {
		return client.Txn(ctx).
			If(clientv3.Compare(clientv3.ModRevision(o.key), "=", o.revision)).
			Then(clientv3.OpPut(o.key, string(o.value))).
			Else(clientv3.OpGet(o.key)).Commit()
	}
	response, err := write()
	for errors.Is(err, rpctypes.ErrTooManyRequests) {
		time.Sleep(100 * time.Millisecond)
		response, err = write()
	}
	must(err)
	if !response.Succeeded && !*isBaseline {
		must(errors.New("another client has changed " + o.key))
	}
	o.revision = response.Header.Revision
}

func (o *object) read(client *clientv3.Client) {
	response, err := client.Get(ctx, o.key)
	must(err)
	if !*isBaseline && (len(response.Kvs) != 1 || response.Kvs[0].ModRevision != o.revision) {
		must(errors.New("a get has not returned " + o.key))
	}
}

// watchAges reports for each event the time since its write began, and how many later revisions the
// server had applied when it made the response.
func watchAges(client *clientv3.Client, prefix string, report func(age time.Duration, lag int64)) {
	responses := client.Watch(clientv3.WithRequireLeader(ctx), prefix,
		clientv3.WithPrefix(), clientv3.WithPrevKV(), clientv3.WithCreatedNotify())
	<-responses
	go func() {
		for response := range responses {
			if errors.Is(response.Err(), rpctypes.ErrCompacted) {
				fallBehind("a watcher has not got its events before their compaction")
			}
			must(response.Err())
			for _, event := range response.Events {
				written := time.Unix(0, int64(binary.LittleEndian.Uint64(event.Kv.Value)))
				report(time.Since(written), response.Header.Revision-event.Kv.ModRevision)
			}
		}
	}()
}

// awaitEvents returns when the watchers, which may lag behind the writes, have got all their events.
func awaitEvents(received func() int, expected int) {
	for began := time.Now(); received() < expected; time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > 2*time.Minute {
			must(errors.New("the watchers have missed events"))
		}
	}
}

// connectEach returns a client for each of the comma-separated URLs.
func connectEach() (servers []*clientv3.Client) {
	for url = range strings.SplitSeq(url, ",") {
		servers = append(servers, connect())
	}
	return servers
}

// serverUse returns the CPU time and the anonymous memory of all processes in -pids.
func serverUse() (cpu time.Duration, kib float64) {
	for text := range strings.SplitSeq(*serverPIDs, ",") {
		pid, err := strconv.Atoi(text)
		must(err)
		var t syscall.Timespec
		clock := ^pid<<3 | 2 // as clock_getcpuclockid(3) computes it
		if _, _, errno := syscall.Syscall(syscall.SYS_CLOCK_GETTIME, uintptr(clock), uintptr(unsafe.Pointer(&t)), 0); errno != 0 {
			must(errno)
		}
		cpu += time.Duration(t.Nano())
		kib += float64(anonymousKiB(text))
	}
	return cpu, kib
}

// arrive runs request at random, independent times, -rate times a second on average, and returns
// when all have ended. It does not wait in between, so a stalled server gets all that were due.
func arrive(seconds float64, request func(due time.Time)) {
	var requests sync.WaitGroup
	defer requests.Wait()
	began := time.Now()
	for due := 0.0; ; {
		due = min(seconds, due + rand.ExpFloat64() / *rate)
		// Go's own timers would round the pause up to a millisecond.
		if pause := time.Duration(due*1e9) - time.Since(began); pause > 0 {
			t := syscall.NsecToTimespec(int64(pause))
			for syscall.Nanosleep(&t, &t) == syscall.EINTR {
			}
		}
		if due == seconds {
			return
		}
		at := began.Add(time.Duration(due * 1e9))
		requests.Go(func() { request(at) })
	}
}

// kubernetes acts as one API server for each of the comma-separated URLs. They update the leases
// and pods that `objects fill` has written, and each of them watches both kinds. Latency is measured
// from the scheduled start, and `late` is the part of it before the request is made.
func kubernetes() string {
	var objects [][]*object
	var latencies, delays, ages durations
	// A heap that grows during the measurement would spend the generator's time on page faults.
	debug.SetGCPercent(100)
	servers := connectEach()
	watchers := len(servers)
	if *isBaseline || *reads {
		watchers = 0
	}
	for _, kind := range kinds {
		objects = append(objects, listObjects(servers[0], kind.prefix, kind.bytes))
		for _, server := range servers[:watchers] {
			watchAges(server, kind.prefix, func(age time.Duration, _ int64) { ages.add(age) })
		}
	}
	run := func(seconds float64) (took time.Duration) {
		began := time.Now()
		arrive(seconds, func(due time.Time) {
			delays.add(time.Since(due))
			of := objects[0]
			if rand.Float64() > kinds[0].share {
				of = objects[1]
			}
			o, server := of[rand.IntN(len(of))], servers[rand.IntN(len(servers))]
			if *reads {
				o.read(server)
			} else {
				o.update(server, due)
			}
			latencies.add(time.Since(due))
		})
		took = time.Since(began)
		awaitEvents(ages.count, watchers*latencies.count())
		return took
	}
	run(1) // lets the generator's heap and the windows of its connections grow
	latencies.reset()
	delays.reset()
	ages.reset()

	cpuBefore, peakKiB := serverUse()
	done := make(chan time.Duration)
	go func() { done <- run(*seconds) }()
	for {
		select {
		case <-time.After(100 * time.Millisecond):
			_, kib := serverUse()
			peakKiB = max(peakKiB, kib)
		case took := <-done:
			cpu, _ := serverUse()
			return fmt.Sprintf("rate=%.0f cores=%.4f p50=%.3f p99=%.3f oldest=%.1f mib=%.1f late=%.3f",
				float64(latencies.count())/took.Seconds(), (cpu-cpuBefore).Seconds()/took.Seconds(),
				latencies.ms(50), latencies.ms(99), ages.ms(100), peakKiB/1024, delays.ms(50))
		}
	}
}
