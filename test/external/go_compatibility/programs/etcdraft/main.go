package main

import (
	"context"
	"time"

	"example.com/compatibility/must"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

func main() {
	ctx, peers := context.Background(), []raft.Peer{{ID: 1}, {ID: 2}, {ID: 3}}
	nodes, stores := map[uint64]raft.Node{}, map[uint64]*raft.MemoryStorage{}
	for _, peer := range peers {
		stores[peer.ID] = raft.NewMemoryStorage()
		config := raft.Config{ID: peer.ID, ElectionTick: 10, HeartbeatTick: 1, Storage: stores[peer.ID], MaxInflightMsgs: 16, MaxSizePerMsg: 4096}
		nodes[peer.ID] = raft.StartNode(&config, peers)
	}
	for id, node := range nodes {
		go func() {
			for ticks := time.Tick(100 * time.Millisecond); ; {
				select {
				case <-ticks:
					node.Tick()
				case ready := <-node.Ready():
					must.Do(stores[id].Append(ready.Entries))
					for _, message := range ready.Messages {
						go nodes[message.To].Step(ctx, message)
					}
					for _, entry := range ready.CommittedEntries {
						if entry.Type == raftpb.EntryNormal && len(entry.Data) > 0 {
							must.Report(entry.Data)
						}
					}
					node.Advance()
				}
			}
		}()
	}
	must.Do(nodes[1].Propose(ctx, []byte("hello")))
	select {}
}
