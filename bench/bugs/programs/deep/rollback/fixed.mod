module example.com/rollback

go 1.27

require go.etcd.io/bbolt v1.3.3

require golang.org/x/sys v0.13.0 // indirect
