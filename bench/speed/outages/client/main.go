// The workload `steadyWrites` with etcd's official client. It runs one client for each endpoint that is given
// as an argument, until its input ends. Each write prints the client's number, its start and its end in Unix
// microseconds, and whether it succeeded. -holders and -watch select the clients of streams.go instead.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

var (
	interval   = flag.Duration("interval", 0, "the pause after each write, or between the starts of two holders")
	timeout    = flag.Duration("timeout", 0, "the timeout of each write")
	valueBytes = flag.Int("value-bytes", 0, "the size of each value")
	pinned     = flag.Bool("pinned", false, "whether client N has only endpoint N")
)

func connect(endpoints []string) *clientv3.Client {
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop()})
	check(err)
	return client
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func awaitEndOfInput() {
	_, _ = io.Copy(io.Discard, os.Stdin)
}

func write(number int, endpoints []string) {
	client := connect(endpoints)
	for {
		start := time.Now()
		ctx, cancel := context.WithTimeout(context.Background(), *timeout)
		_, err := client.Put(ctx, fmt.Sprint("key", number), strings.Repeat(".", *valueBytes))
		cancel()
		fmt.Println(number, start.UnixMicro(), time.Now().UnixMicro(), err == nil)
		time.Sleep(*interval)
	}
}

func main() {
	flag.Parse()
	if *holders > 0 {
		holdLeases(flag.Args())
		return
	}
	if *watches {
		watch(flag.Args())
		return
	}
	for at, own := range flag.Args() {
		endpoints := flag.Args()
		if *pinned {
			endpoints = []string{own}
		}
		go write(at+1, endpoints)
	}
	awaitEndOfInput()
}
