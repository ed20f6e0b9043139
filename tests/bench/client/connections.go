package main

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func anonymousKiB(pid string) (kib int) {
	status, err := os.ReadFile("/proc/" + pid + "/status")
	must(err)
	_, line, _ := strings.Cut(string(status), "RssAnon:")
	_, err = fmt.Sscan(line, &kib)
	must(err)
	return kib
}

// Opens connections with one watch each, and measures the server's memory for each.
func idle() string {
	watch := func(i int) {
		created := <-connect().Watch(ctx, fmt.Sprintf("idle/%d", i), clientv3.WithCreatedNotify())
		if !created.Created {
			log.Fatalf("a watch was not created: %v", created.Err())
		}
	}
	// The first connection also allocates what all of them share.
	watch(0)
	before := anonymousKiB(*serverPIDs)
	for i := range *count {
		watch(i + 1)
	}
	time.Sleep(3 * time.Second)
	return fmt.Sprintf("count=%d kib=%.1f", *count, float64(anonymousKiB(*serverPIDs)-before)/float64(*count))
}

// One attempt to open a connection: the handshake, the preface, and the server's SETTINGS.
// The timeout is that of gRPC's Go client.
func handshake(number int) (net.Conn, error) {
	const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00"
	dialer := &net.Dialer{Deadline: time.Now().Add(20 * time.Second)}
	// With one source address, the kernel's search for a free port costs more than a handshake.
	dialer.LocalAddr = &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(1+number%100))}
	// With X25519 alone both servers do the same work, since OpenSSL 3.0 has no ML-KEM.
	config := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}, CurvePreferences: []tls.CurveID{tls.X25519}}
	conn, err := tls.DialWithDialer(dialer, "tcp", strings.TrimPrefix(url, "https://"), config)
	if err != nil {
		return nil, err
	}
	must(conn.SetDeadline(dialer.Deadline))
	if _, err = io.WriteString(conn, preface); err == nil {
		_, err = io.ReadFull(conn, make([]byte, 9))
	}
	if err != nil {
		conn.Close()
	}
	return conn, err
}

// All clients connect at once, as after a restart of the server. One that fails tries again
// after a second. A connection from before must still work afterwards.
func reconnect() string {
	var clients sync.WaitGroup
	open := make([]net.Conn, *count)
	writer := connect()
	must(put(writer, 0))
	cpu, began := cpuSeconds(), time.Now()
	for i := range open {
		clients.Go(func() {
			for attempt := 0; ; attempt++ {
				conn, err := handshake(i)
				if err == nil {
					open[i] = conn
					return
				}
				if attempt == 10 {
					log.Fatal(err)
				}
				time.Sleep(time.Second)
			}
		})
	}
	clients.Wait()
	elapsed := time.Since(began).Seconds()
	must(put(writer, 0))
	return fmt.Sprintf("count=%d seconds=%.3f generator=%.3f", len(open), elapsed, cpuSeconds()-cpu)
}
