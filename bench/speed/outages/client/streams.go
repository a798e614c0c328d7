// Clients that only keep a stream open. They print "ready", and one number when their input ends.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

var (
	holders = flag.Int("holders", 0, "the number of clients that each keep a key alive with a lease")
	ttl     = flag.Int("ttl", 0, "the TTL of those leases, in seconds")
	watches = flag.Bool("watch", false, "whether to run one watch that requires a leader")
)

// holdLeases prints how many holders have lost their keys.
func holdLeases(endpoints []string) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	prefix := fmt.Sprint("holder/", os.Getpid(), "/")
	var started sync.WaitGroup
	for number := range *holders {
		started.Go(func() {
			client := connect(endpoints)
			session, err := concurrency.NewSession(client, concurrency.WithTTL(*ttl))
			check(err)
			_, err = client.Put(ctx, fmt.Sprint(prefix, number), "", clientv3.WithLease(session.Lease()))
			check(err)
		})
		time.Sleep(*interval)
	}
	started.Wait()
	fmt.Println("ready")
	awaitEndOfInput()
	// The member that was cut off may be slow to respond, so the first of all members' responses counts.
	counts := make(chan int64, len(endpoints))
	for _, endpoint := range endpoints {
		go func() {
			kept, err := connect([]string{endpoint}).Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
			check(err)
			counts <- kept.Count
		}()
	}
	fmt.Println(int64(*holders) - <-counts)
}

// watch prints when its watch was closed, in Unix microseconds, or 0 if it is still open.
func watch(endpoints []string) {
	ctx := clientv3.WithRequireLeader(context.Background())
	responses := connect(endpoints).Watch(ctx, "key", clientv3.WithCreatedNotify())
	created := <-responses
	check(created.Err())
	fmt.Println("ready")
	var closedUs atomic.Int64
	go func() {
		for range responses {
		}
		closedUs.Store(time.Now().UnixMicro())
	}()
	awaitEndOfInput()
	fmt.Println(closedUs.Load())
}
