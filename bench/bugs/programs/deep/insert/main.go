// Each payment is inserted by one call, which the program never repeats.
package main

import (
	"context"
	"crypto/rand"
	"database/sql"
	"log"
	"os"
	"time"

	_ "github.com/lib/pq"
)

func main() {
	db, _ := sql.Open("postgres", "postgres://postgres@db/postgres?sslmode=disable")
	for range time.Tick(300 * time.Millisecond) {
		id := rand.Text()[:8]
		log.Printf("paid %s: %v", id, pay(db, id))
	}
}

func pay(db *sql.DB, id string) error {
	ctx := context.Background()
	exec := db.ExecContext
	if os.Getenv("FIXED") == "1" {
		connection, err := db.Conn(ctx)
		if err != nil {
			return err
		}
		defer connection.Close()
		exec = connection.ExecContext
	}
	_, err := exec(ctx, "insert into payments values ($1)", id)
	return err
}
