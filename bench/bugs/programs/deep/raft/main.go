// A replicated hash chain on hashicorp/raft. Its leader hands over every few seconds.
// The cases chain, livelock and transfer share it. With FIXED=1, it works around the bugs of all three.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"hash/crc32"
	"io"
	"log"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"
)

var (
	members   = []string{"raft-1", "raft-2", "raft-3"}
	name      = must(os.Hostname())
	bursts    = flag.Bool("bursts", false, "offer commands in bursts instead of steadily")
	successor = flag.String("successor", "best", "the member to hand the leadership to: best, next or random")
	tenure    = flag.Duration("tenure", 4*time.Second, "the longest time between two handovers")
	snapshots = flag.Bool("snapshots", false, "take snapshots often")
	isFixed   = os.Getenv("FIXED") == "1"
)

func main() {
	flag.Parse()
	log.SetFlags(0)
	node := start()
	if *bursts {
		go offerBursts(node)
	} else {
		go offerSteadily(node)
		go offerSteadily(node)
	}
	var handoverTerm uint64
	for {
		time.Sleep(rand.N(*tenure))
		if node.State() != raft.Leader || (isFixed && node.CurrentTerm() == handoverTerm) {
			continue
		}
		handoverTerm = node.CurrentTerm()
		log.Print("handover")
		log.Print("handed over: ", handOver(node).Error())
	}
}

func handOver(node *raft.Raft) raft.Future {
	var to string
	switch *successor {
	case "next":
		to = members[(slices.Index(members, name)+1)%len(members)]
	case "random":
		to = members[rand.N(len(members))]
	default:
		return node.LeadershipTransfer()
	}
	return node.LeadershipTransferToServer(raft.ServerID(to), raft.ServerAddress(to+":7000"))
}

func offerBursts(node *raft.Raft) {
	for {
		time.Sleep(rand.N(600 * time.Millisecond))
		for range 1 << rand.N(4) {
			go offer(node)
		}
	}
}

func offerSteadily(node *raft.Raft) {
	for {
		time.Sleep(rand.N(400 * time.Millisecond))
		if node.State() == raft.Leader {
			go offer(node)
		}
	}
}

func offer(node *raft.Raft) {
	err := node.Apply(fmt.Append(nil, rand.Uint32()), time.Second).Error()
	if err == raft.ErrLeadershipTransferInProgress {
		log.Print("transferring")
	} else if err != nil && err != raft.ErrNotLeader {
		log.Printf("refused: %v", err)
	}
}

func start() *raft.Raft {
	config := raft.DefaultConfig()
	config.LocalID, config.LogLevel = raft.ServerID(name), "info"
	if *snapshots {
		config.SnapshotInterval, config.SnapshotThreshold = time.Second, 10
		if !isFixed {
			config.TrailingLogs = 5
		}
	}
	db := openStore("/data/raft.db")
	snaps := must(raft.NewFileSnapshotStore("/data", 2, os.Stderr))
	options := &raft.NetworkTransportConfig{MaxPool: 3, Timeout: time.Second}
	// The pipeline can deadlock (hashicorp/raft#612), which looks like a transfer that hangs.
	if isFixed || *successor == "next" {
		options.MaxRPCsInFlight = 1
	}
	tcp := must(raft.NewTCPTransportWithConfig(":7000", must(net.ResolveTCPAddr("tcp", name+":7000")), options))
	var transport raft.Transport = tcp
	if isFixed {
		transport = withoutFastPath{tcp}
	}
	var cluster raft.Configuration
	for _, member := range members {
		cluster.Servers = append(cluster.Servers, raft.Server{ID: raft.ServerID(member), Address: raft.ServerAddress(member + ":7000")})
	}
	if !must(raft.HasExistingState(db, db, snaps)) {
		must(0, raft.BootstrapCluster(config, db, db, snaps, transport, cluster))
	}
	node := must(raft.NewRaft(config, &chain{}, db, db, snaps, transport))
	node.RegisterObserver(raft.NewObserver(nil, false, func(o *raft.Observation) bool {
		if role, ok := o.Data.(raft.RaftState); ok && role != raft.Shutdown {
			slog.Info("consensus-state", "role", role, "term", o.Raft.CurrentTerm())
		}
		return false
	}))
	return node
}

type withoutFastPath struct{ *raft.NetworkTransport }

func (withoutFastPath) SetHeartbeatHandler(func(raft.RPC)) {}

type chain struct{ Hash uint32 }

func (c *chain) Apply(entry *raft.Log) any {
	c.Hash = crc32.Update(c.Hash, crc32.IEEETable, entry.Data)
	log.Printf(`applied {"index":%d,"term":%d,"hash":%d}`, entry.Index, entry.Term, c.Hash)
	return nil
}
func (c *chain) Snapshot() (raft.FSMSnapshot, error) { return &chain{c.Hash}, nil }
func (c *chain) Restore(from io.ReadCloser) error {
	return json.NewDecoder(from).Decode(c)
}
func (c *chain) Release() {}
func (c *chain) Persist(sink raft.SnapshotSink) error {
	if err := json.NewEncoder(sink).Encode(c); err != nil {
		sink.Cancel()
		return err
	}
	return sink.Close()
}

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
