package main

import (
	"context"

	"example.com/compatibility/must"
	clientv3 "go.etcd.io/etcd/client/v3"
)

func main() {
	ctx, client := context.Background(), must.Get(clientv3.NewFromURL("etcd:2379"))
	lease := must.Get(client.Grant(ctx, 60))
	put := must.Get(client.Put(ctx, "greeting", "hello", clientv3.WithLease(lease.ID)))
	response := <-client.Watch(ctx, "greeting", clientv3.WithRev(put.Header.Revision))
	must.Report(response.Events[0].Kv.Value)
}
