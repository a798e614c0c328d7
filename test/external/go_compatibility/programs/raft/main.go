package main

import (
	"errors"
	"io"
	"net"
	"os"
	"time"

	"example.com/compatibility/must"
	"github.com/hashicorp/raft"
)

type machine struct{}

func (machine) Apply(entry *raft.Log) any {
	must.Report(entry.Data)
	return nil
}

func (machine) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.ErrUnsupported }
func (machine) Restore(io.ReadCloser) error         { return errors.ErrUnsupported }

func main() {
	var cluster raft.Configuration
	for _, name := range os.Args[1:] {
		cluster.Servers = append(cluster.Servers, raft.Server{ID: raft.ServerID(name), Address: raft.ServerAddress(name + ":7000")})
	}
	name, config, store := must.Get(os.Hostname()), raft.DefaultConfig(), raft.NewInmemStore()
	config.LocalID = raft.ServerID(name)
	transport := must.Get(raft.NewTCPTransport(":7000", must.Get(net.ResolveTCPAddr("tcp", name+":7000")), 3, time.Second, os.Stderr))
	node := must.Get(raft.NewRaft(config, machine{}, store, store, must.Get(raft.NewFileSnapshotStore("data", 1, os.Stderr)), transport))
	node.BootstrapCluster(cluster)
	for range node.LeaderCh() {
		node.Apply([]byte("hello"), time.Second)
	}
}
