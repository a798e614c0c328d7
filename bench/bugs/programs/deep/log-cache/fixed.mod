module example.com/log-cache

go 1.27

require github.com/hashicorp/raft v1.3.0

require github.com/hashicorp/raft-boltdb/v2 v2.2.2

require golang.org/x/sys v0.13.0 // indirect

require (
	github.com/armon/go-metrics v0.0.0-20190430140413-ec5e00d3c878 // indirect
	github.com/boltdb/bolt v1.3.1 // indirect
	github.com/hashicorp/go-hclog v0.9.1 // indirect
	github.com/hashicorp/go-immutable-radix v1.0.0 // indirect
	github.com/hashicorp/go-msgpack v0.5.5 // indirect
	github.com/hashicorp/golang-lru v0.5.0 // indirect
	go.etcd.io/bbolt v1.3.5 // indirect
)
