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
	watches := flag.Int64("watches", 20_000, "number of watches")
	flag.Parse()
	c := must(clientv3.New(clientv3.Config{Endpoints: flag.Args()}))
	for range 32 {
		go func() {
			for {
				must(c.Put(context.Background(), "k", "v"))
			}
		}()
	}

	var started, at, before atomic.Int64
	var wg sync.WaitGroup
	for range 32 {
		wg.Go(func() {
			for started.Add(1) <= *watches {
				switch header, event := watch(pb.NewWatchClient(c.ActiveConnection())); {
				case event == header:
					at.Add(1)
				case event < header:
					before.Add(1)
					fmt.Printf("created at revision %d, first event at %d\n", header, event)
				}
			}
		})
	}
	wg.Wait()

	fmt.Printf("%d watches: first event at the header's revision in %d, before it in %d\n",
		*watches, at.Load(), before.Load())
	if at.Load()+before.Load() > 0 {
		os.Exit(1)
	}
}
