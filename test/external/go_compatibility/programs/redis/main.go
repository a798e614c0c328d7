package main

import (
	"context"
	"time"

	"example.com/compatibility/must"
	"github.com/redis/go-redis/v9"
)

func main() {
	ctx, client := context.Background(), redis.NewClient(&redis.Options{Addr: "redis:6379"})
	must.Get(client.TxPipelined(ctx, func(pipe redis.Pipeliner) error {
		return pipe.Set(ctx, "greeting", "hello", time.Minute).Err()
	}))
	must.Report(must.Get(client.Get(ctx, "greeting").Result()))
}
