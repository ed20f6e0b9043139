package main

import (
	"context"
	"fmt"
	"log"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	leaseCount = 100000
	// The TTL outlasts the grants of all leases, which come before the first renewal.
	leaseTTL      = 5 * time.Minute
	renewalPeriod = 10 * time.Second
	// The client's own KeepAlive sends its renewals in rounds of this length.
	renewalRound = 500 * time.Millisecond
)

// Renews each lease once in renewalPeriod, and ends the program if one has expired.
func renew(until context.Context, renewed *atomic.Int64) {
	stream, err := pb.NewLeaseClient(connect().ActiveConnection()).LeaseKeepAlive(ctx)
	must(err)
	go func() {
		for {
			response, err := stream.Recv()
			must(err)
			if response.TTL <= 0 {
				log.Fatalf("lease %d has expired", response.ID)
			}
			renewed.Add(1)
		}
	}()
	rounds := time.Tick(renewalRound)
	for next := 0; until.Err() == nil; <-rounds {
		for range leaseCount / int(renewalPeriod/renewalRound) {
			must(stream.Send(&pb.LeaseKeepAliveRequest{ID: int64(next%leaseCount + 1)}))
			next++
		}
	}
}

func grantLeases() {
	run(leaseCount, func(client *clientv3.Client, i int) error {
		request := &pb.LeaseGrantRequest{ID: int64(i + 1), TTL: int64(leaseTTL.Seconds())}
		_, err := pb.NewLeaseClient(client.ActiveConnection()).LeaseGrant(ctx, request)
		return err
	}, all)
}

func putsWithLeases() string {
	var renewed atomic.Int64
	grantLeases()
	until, stop := context.WithCancel(ctx)
	defer stop()
	go renew(until, &renewed)
	return fmt.Sprintf("%s renewals=%d", run(*count, put, all), renewed.Load())
}
