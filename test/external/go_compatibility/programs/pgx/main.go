package main

import (
	"context"
	"os"

	"example.com/compatibility/must"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

func main() {
	ctx := context.Background()
	pool := must.Get(pgxpool.New(ctx, os.Getenv("DATABASE_URL")))
	must.Do(pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		must.Get(tx.Exec(ctx, "CREATE TABLE greetings (word text)"))
		_, err := tx.Exec(ctx, "INSERT INTO greetings VALUES ($1)", "hello")
		return err
	}))
	var word string
	must.Do(pool.QueryRow(ctx, "SELECT word FROM greetings").Scan(&word))
	must.Report(word)
}
