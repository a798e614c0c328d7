// For a watch without a start revision, the revision in the header of the
// "created" response can be at or after the revision of the first event,
// although such a watch is documented to stream the events that follow it.
//
// Usage: go run ./late-confirmation [-watches N] URL
//
// URL is the client URL of a disposable, unmodified etcd. The program creates
// watches on a key that it keeps writing.
// Exits with 1 if the bug shows, 0 if not, and 2 on errors.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"sync"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// watch returns the revisions of a new watch's confirmation and first event.
func watch(c pb.WatchClient) (header, event int64) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	stream := must(c.Watch(ctx))
	must(0, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
		CreateRequest: &pb.WatchCreateRequest{Key: []byte("k")},
	}}))
	created := must(stream.Recv())
	if !created.Created || created.Canceled {
		panic(created)
	}
	return created.Header.Revision, must(stream.Recv()).Events[0].Kv.ModRevision
}

func main() {
	watches := flag.Int64("watches", 100_000, "the most watches to create")
	flag.Parse()
	c := must(clientv3.New(clientv3.Config{Endpoints: flag.Args()}))
	for range 32 {
		go func() {
			for {
				must(c.Put(context.Background(), "k", "v"))
			}
		}()
	}

	var started atomic.Int64
	var wg sync.WaitGroup
	for range 32 {
		wg.Go(func() {
			for started.Add(1) <= *watches {
				if header, event := watch(pb.NewWatchClient(c.ActiveConnection())); event <= header {
					fmt.Printf("after %d watches: one was created at revision %d, with a first event at %d\n",
						started.Load(), header, event)
					os.Exit(1)
				}
			}
		})
	}
	wg.Wait()
	fmt.Printf("%d watches: each first event is after the confirmation\n", *watches)
}
