// A key-value store on hashicorp/raft. Only the leader serves requests, and the others respond with 409.
//
//	PUT /KEY   stores the request's body
//	GET /KEY   returns the value, or an empty body
package main

import (
	"encoding/json"
	"flag"
	"io"
	"log"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

var (
	members  = flag.String("members", "", "the host names of all members, separated by commas")
	barrier  = flag.Bool("barrier", false, "commit an entry before each read")
	fastPath = flag.Bool("fast-path", true, "handle heartbeats outside Raft's main goroutine, as is the default")
)

const (
	raftPort = ":7000"
	timeout  = time.Second
)

func main() {
	flag.Parse()
	store := &store{values: map[string]string{}}
	node := startRaft(store)

	http.HandleFunc("/{key}", func(w http.ResponseWriter, r *http.Request) {
		if node.State() != raft.Leader {
			// Not 421, after which some clients repeat a PUT with an empty body.
			http.Error(w, "not the leader", http.StatusConflict)
			return
		}
		var err error
		if r.Method == http.MethodPut {
			err = put(node, r.PathValue("key"), r.Body)
		} else if *barrier {
			// The check above does not protect a read. This member may not know that another one has
			// been elected, and a new leader may not have applied its log yet.
			err = node.Barrier(timeout).Error()
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		} else if r.Method == http.MethodGet {
			io.WriteString(w, store.get(r.PathValue("key")))
		}
	})
	log.Fatal(http.ListenAndServe(":80", nil))
}

func put(node *raft.Raft, key string, body io.Reader) error {
	value, err := io.ReadAll(body)
	if err != nil {
		return err
	}
	return node.Apply(must(json.Marshal(map[string]string{key: string(value)})), timeout).Error()
}

func startRaft(store *store) *raft.Raft {
	name := must(os.Hostname())
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(name)
	config.LogLevel = "info"

	db := must(raftboltdb.NewBoltStore("/data/raft.db"))
	snapshots := must(raft.NewFileSnapshotStore("/data", 2, os.Stderr))
	address := must(net.ResolveTCPAddr("tcp", name+raftPort))
	tcp := must(raft.NewTCPTransport(raftPort, address, 3, timeout, os.Stderr))
	var transport raft.Transport = tcp
	if !*fastPath {
		transport = withoutFastPath{tcp}
	}

	var cluster raft.Configuration
	for _, member := range strings.Split(*members, ",") {
		server := raft.Server{ID: raft.ServerID(member), Address: raft.ServerAddress(member + raftPort)}
		cluster.Servers = append(cluster.Servers, server)
	}
	if !must(raft.HasExistingState(db, db, snapshots)) {
		check(raft.BootstrapCluster(config, db, db, snapshots, transport, cluster))
	}
	node := must(raft.NewRaft(config, store, db, db, snapshots, transport))
	node.RegisterObserver(raft.NewObserver(nil, false, logState))
	return node
}

// withoutFastPath works around hashicorp/raft#695. On the fast path, a heartbeat can raise the term while a
// deposed leader is appending an entry. That entry then has the same index and term as one of the new leader.
type withoutFastPath struct{ *raft.NetworkTransport }

func (withoutFastPath) SetHeartbeatHandler(func(raft.RPC)) {}

// logState logs each change of role. From these lines, detcd learns which member to attack, and checks that
// no term has two leaders.
func logState(observation *raft.Observation) bool {
	if state, ok := observation.Data.(raft.RaftState); ok && state != raft.Shutdown {
		slog.Info("consensus-state", "role", state, "term", observation.Raft.CurrentTerm())
	}
	return false
}

// store is the replicated state machine. An entry, like a snapshot, is a JSON object of keys and values.
type store struct {
	mutex  sync.Mutex
	values map[string]string
}

func (s *store) get(key string) string {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return s.values[key]
}

func (s *store) Apply(entry *raft.Log) any {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	err := json.Unmarshal(entry.Data, &s.values)
	log.Printf(`applied {"index":%d,"values":%q}`, entry.Index, must(json.Marshal(s.values)))
	return err
}

func (s *store) Snapshot() (raft.FSMSnapshot, error) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return snapshot(maps.Clone(s.values)), nil
}

func (s *store) Restore(source io.ReadCloser) error {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	clear(s.values)
	return json.NewDecoder(source).Decode(&s.values)
}

type snapshot map[string]string

func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if err := json.NewEncoder(sink).Encode(s); err != nil {
		return err
	}
	return sink.Close()
}

func (snapshot) Release() {}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
