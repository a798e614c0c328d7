package main

import (
	"context"

	"example.com/compatibility/must"
	"github.com/hibiken/asynq"
)

func main() {
	redis := asynq.RedisClientOpt{Addr: "redis:6379"}
	must.Get(asynq.NewClient(redis).Enqueue(asynq.NewTask("greet", []byte("hello"))))
	must.Do(asynq.NewServer(redis, asynq.Config{}).Run(asynq.HandlerFunc(func(_ context.Context, task *asynq.Task) error {
		must.Report(task.Payload())
		return nil
	})))
}
