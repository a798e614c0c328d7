// The first events of a watch with prev_kv can lack their previous key-value
// pair, although nothing was compacted.
//
// Usage: go run ./missing-prev-kv [-watches N] URL
//
// URL is the client URL of a disposable, unmodified etcd without automatic
// compaction. The program creates watches on a key that it keeps writing.
// Exits with 1 if the bug shows, 0 if not, and 2 on errors.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"sync"
	"sync/atomic"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// firstEvent creates a watch, and returns its first event.
func firstEvent(c *clientv3.Client) *clientv3.Event {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	response := <-c.Watch(ctx, "k", clientv3.WithPrevKV())
	return must(response, response.Err()).Events[0]
}

func main() {
	watches := flag.Int64("watches", 100_000, "the most watches to create")
	flag.Parse()
	config := clientv3.Config{Endpoints: flag.Args()}
	writer := must(clientv3.New(config))
	must(writer.Put(context.Background(), "k", "v"))
	for range 32 {
		go func() {
			for {
				must(writer.Put(context.Background(), "k", "v"))
			}
		}()
	}

	var started atomic.Int64
	var wg sync.WaitGroup
	for range 4 {
		c := must(clientv3.New(config))
		for range 16 {
			wg.Go(func() {
				for started.Add(1) <= *watches {
					if event := firstEvent(c); event.PrevKv == nil {
						fmt.Printf("after %d watches: the event of revision %d, for version %d of the key, has no prev_kv\n",
							started.Load(), event.Kv.ModRevision, event.Kv.Version)
						os.Exit(1)
					}
				}
			})
		}
	}
	wg.Wait()
	fmt.Printf("%d watches: each first event has its prev_kv\n", *watches)
}
