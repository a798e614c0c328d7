package main

import (
	"context"
	"os"

	"example.com/compatibility/must"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
)

type greet struct{ Word string }

func (greet) Kind() string { return "greet" }

func main() {
	ctx := context.Background()
	driver := riverpgxv5.New(must.Get(pgxpool.New(ctx, os.Getenv("DATABASE_URL"))))
	must.Get(must.Get(rivermigrate.New(driver, nil)).Migrate(ctx, rivermigrate.DirectionUp, nil))
	workers := river.NewWorkers()
	river.AddWorker(workers, river.WorkFunc(func(_ context.Context, job *river.Job[greet]) error {
		must.Report(job.Args.Word)
		return nil
	}))
	queues := map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: 1}}
	client := must.Get(river.NewClient(driver, &river.Config{Queues: queues, Workers: workers}))
	must.Get(client.Insert(ctx, greet{"hello"}, nil))
	must.Do(client.Start(ctx))
	<-client.Stopped()
}
