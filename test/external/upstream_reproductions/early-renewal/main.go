// A keep-alive right after a successful grant fails with "lease not found" if
// the leader has more than 1 MiB of committed entries left to hand to apply.
//
// Usage: go run ./early-renewal [-size BYTES] [-puts N] URL1 URL2 URL3
//
// The URLs are the client URLs of a disposable cluster of three. The program
// puts large values, while it grants and renews leases through a follower.
// It is rare unless the leader has a slow disk, which repro.sh imitates.
// Exits with 1 if the bug shows, 0 if not, and 2 on errors.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func main() {
	size := flag.Int("size", 600_000, "bytes per value")
	puts := flag.Int64("puts", 300, "the most puts")
	flag.Parse()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()

	var leader, follower *clientv3.Client
	for _, url := range flag.Args() {
		c := must(clientv3.New(clientv3.Config{Endpoints: []string{url}}))
		if s := must(c.Status(ctx, url)); s.Leader == s.Header.MemberId {
			leader = c
		} else {
			follower = c
		}
	}
	if leader == nil || follower == nil {
		panic("need the URLs of the leader and a follower")
	}

	var started, grants atomic.Int64
	var wg sync.WaitGroup
	value := strings.Repeat("x", *size)
	for range 16 {
		wg.Go(func() {
			for started.Add(1) <= *puts {
				must(leader.Put(ctx, "k", value))
			}
		})
	}
	for range 4 {
		wg.Go(func() {
			for started.Load() < *puts {
				id := must(follower.Grant(ctx, 600)).ID
				grants.Add(1)
				_, err := follower.KeepAliveOnce(ctx, id)
				if !errors.Is(err, rpctypes.ErrLeaseNotFound) {
					must(0, err)
					continue
				}
				must(leader.Get(ctx, "other")) // lets the leader catch up
				ttl := must(follower.KeepAliveOnce(ctx, id)).TTL
				fmt.Printf("lease %x: granted, then not found, then renewed with TTL %d\n", id, ttl)
				os.Exit(1)
			}
		})
	}
	wg.Wait()

	fmt.Printf("all %d new leases were found\n", grants.Load())
}
