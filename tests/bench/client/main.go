// Loads of the benchmark that use etcd's own Go client, so that requests arrive as
// those of real programs do: in small batches, between PING and WINDOW_UPDATE frames.
//
//	client [FLAG...] URL LOAD
//
// The store has the keys k%09d below -keys, with values of -bytes. Each response is
// checked. The output is one line of NAME=NUMBER pairs.
package main

import (
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

var (
	count       = flag.Int("count", 100000, "number of requests, or of connections for idle and reconnect")
	keys        = flag.Int("keys", 1000000, "number of keys in the store")
	valueBytes  = flag.Int("bytes", 256, "size of a value")
	connections = flag.Int("connections", 16, "number of connections")
	inFlight    = flag.Int("in-flight", 32, "requests in progress on each connection")
	isBaseline  = flag.Bool("baseline", false, "the server has no store, so its responses are empty")
	serverPIDs  = flag.String("pid", "", "the server's process; for kubernetes and sustained, several with commas")
	rate        = flag.Float64("rate", 1000, "writes per second of kubernetes and sustained")
	reads       = flag.Bool("reads", false, "kubernetes gets its objects instead of updating them")
	seconds     = flag.Float64("seconds", 10, "duration of kubernetes and sustained")
	seriesPath  = flag.String("series", "series.json", "the file in which sustained saves its measurements")

	url   string
	noise string
	ctx   = context.Background()
)

func must(err error) {
	if err == nil {
		return
	}
	// The errors that name a possible cause of the timeout begin with the same words.
	if flag.Arg(1) == "sustained" && strings.HasPrefix(err.Error(), rpctypes.ErrTimeout.Error()) {
		fallBehind("a request has timed out")
	}
	log.Fatal(err)
}

// The server's certificate is not verified, because the benchmark has just made it.
func connect() *clientv3.Client {
	config := clientv3.Config{Endpoints: []string{url}, Logger: zap.NewNop()}
	if strings.HasPrefix(url, "https:") {
		config.TLS = &tls.Config{InsecureSkipVerify: true}
	}
	client, err := clientv3.New(config)
	must(err)
	return client
}

// randomValue returns bytes that do not compress.
func randomValue() string {
	at := rand.IntN(len(noise) - *valueBytes)
	return noise[at : at+*valueBytes]
}

func randomKey() string {
	return fmt.Sprintf("k%09d", rand.IntN(*keys))
}

func put(client *clientv3.Client, _ int) error {
	_, err := client.Put(ctx, randomKey(), randomValue())
	return err
}

func get(client *clientv3.Client, _ int) error {
	response, err := client.Get(ctx, randomKey())
	if err == nil && !*isBaseline && (len(response.Kvs) != 1 || len(response.Kvs[0].Value) != *valueBytes) {
		err = errors.New("a get has not returned its value")
	}
	return err
}

func cpuSeconds() float64 {
	var usage syscall.Rusage
	must(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1e9
}

// The latencies that are printed are those of the requests for which isMeasured is true.
func run(total int, request func(*clientv3.Client, int) error, isMeasured func(int) bool) string {
	var next atomic.Int64
	var workers sync.WaitGroup
	took := make([]time.Duration, total)
	cpu, began := cpuSeconds(), time.Now()
	for range *connections {
		client := connect()
		defer client.Close()
		for range *inFlight {
			workers.Go(func() {
				for i := int(next.Add(1)) - 1; i < total; i = int(next.Add(1)) - 1 {
					start := time.Now()
					must(request(client, i))
					took[i] = time.Since(start)
				}
			})
		}
	}
	workers.Wait()
	elapsed := time.Since(began).Seconds()
	var measured []time.Duration
	for i, t := range took {
		if isMeasured(i) {
			measured = append(measured, t)
		}
	}
	slices.Sort(measured)
	ms := func(percent int) float64 { return measured[(len(measured)-1)*percent/100].Seconds() * 1e3 }
	return fmt.Sprintf("count=%d seconds=%.3f p50=%.3f p99=%.3f longest=%.3f generator=%.3f",
		total, elapsed, ms(50), ms(99), ms(100), cpuSeconds()-cpu)
}

func all(int) bool { return true }

func isOdd(i int) bool { return i%2 == 1 }

func main() {
	log.SetFlags(0)
	flag.Parse()
	// The generator has one core, which is better spent on requests than on collecting garbage.
	debug.SetGCPercent(800)
	debug.SetMemoryLimit(6 << 30)
	pool := make([]byte, 16<<20)
	for i := range pool {
		pool[i] = byte(rand.Uint32())
	}
	url, noise = flag.Arg(0), string(pool)
	switch flag.Arg(1) {
	case "put":
		fmt.Println(run(*count, put, all))
	case "get":
		fmt.Println(run(*count, get, all))
	case "mixed":
		fmt.Println(run(*count, func(client *clientv3.Client, i int) error {
			if isOdd(i) {
				return get(client, i)
			}
			return put(client, i)
		}, isOdd))
	case "leases":
		fmt.Println(putsWithLeases())
	case "idle":
		fmt.Println(idle())
	case "reconnect":
		fmt.Println(reconnect())
	case "kubernetes":
		fmt.Println(kubernetes())
	case "sustained":
		fmt.Println(sustained())
	default:
		fmt.Fprintln(os.Stderr, "usage: client [FLAG...] URL put|get|mixed|leases|idle|reconnect|kubernetes|sustained")
		os.Exit(2)
	}
}
