// A replicated hash chain on hashicorp/raft, with a cache in front of its log. It publishes no roles.
package main

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"os"
	"time"

	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"
)

func main() {
	log.SetFlags(0)
	node := start()
	for {
		time.Sleep(rand.N(600 * time.Millisecond))
		for range 1 << rand.N(4) {
			node.Apply(fmt.Appendf(nil, "%*d", rand.N(2000), rand.Uint32()), time.Second)
		}
	}
}

func start() *raft.Raft {
	name := must(os.Hostname())
	config := raft.DefaultConfig()
	config.LocalID, config.LogLevel = raft.ServerID(name), "info"
	db := openStore("/data/raft.db")
	snaps := raft.NewDiscardSnapshotStore()
	address := must(net.ResolveTCPAddr("tcp", name+":7000"))
	transport := must(raft.NewTCPTransport(":7000", address, 3, time.Second, os.Stderr))
	var cluster raft.Configuration
	for _, member := range []string{"raft-1", "raft-2", "raft-3"} {
		server := raft.Server{ID: raft.ServerID(member), Address: raft.ServerAddress(member + ":7000")}
		cluster.Servers = append(cluster.Servers, server)
	}
	if !must(raft.HasExistingState(db, db, snaps)) {
		must(0, raft.BootstrapCluster(config, db, db, snaps, transport, cluster))
	}
	node := must(raft.NewRaft(config, &chain{}, must(raft.NewLogCache(512, db)), db, snaps, transport))
	// Both releases also have the bug of the case `chain`, and this is its workaround.
	transport.SetHeartbeatHandler(nil)
	return node
}

type chain struct{ hash uint32 }

func (c *chain) Apply(entry *raft.Log) any {
	c.hash = crc32.Update(c.hash, crc32.IEEETable, entry.Data)
	log.Printf(`applied {"index":%d,"hash":%d}`, entry.Index, c.hash)
	return nil
}
func (c *chain) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.ErrUnsupported }
func (c *chain) Restore(io.ReadCloser) error         { return errors.ErrUnsupported }

// openStore creates the database under another name, because bbolt cannot open a file whose first write a power
// loss has cut short.
func openStore(path string) *boltdb.BoltStore {
	if _, err := os.Stat(path); os.IsNotExist(err) {
		must(0, os.RemoveAll(path+".new"))
		must(0, must(boltdb.NewBoltStore(path+".new")).Close())
		must(0, os.Rename(path+".new", path))
	}
	directory := must(os.Open("/data"))
	defer directory.Close()
	must(0, directory.Sync())
	return must(boltdb.NewBoltStore(path))
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
