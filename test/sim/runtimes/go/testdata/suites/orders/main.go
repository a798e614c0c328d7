// A server with routes that do and do not leave incomplete writes.
package main

import (
	"crypto/rand"
	"database/sql"
	"log"
	"net/http"
	"time"

	_ "github.com/lib/pq"
)

type executor interface {
	Exec(string, ...any) (sql.Result, error)
}

func insertBoth(db executor) error {
	id := rand.Text()
	if _, err := db.Exec("insert into orders values ($1)", id); err != nil {
		return err
	}
	_, err := db.Exec("insert into payments values ($1)", id)
	return err
}

func handler(work func() error) http.Handler {
	return http.HandlerFunc(func(response http.ResponseWriter, _ *http.Request) {
		if work() != nil {
			response.WriteHeader(500)
		}
	})
}

func main() {
	db, err := sql.Open("postgres", "postgres://postgres@localhost/postgres?sslmode=disable")
	if err != nil {
		log.Fatal(err)
	}
	split := handler(func() error { return insertBoth(db) })
	http.Handle("/split", split)
	// This runs the handler in a goroutine of its own.
	http.Handle("/split-in-child", http.TimeoutHandler(split, time.Minute, ""))
	http.Handle("/swallowed", handler(func() error {
		_ = insertBoth(db)
		return nil
	}))
	http.Handle("/atomic", handler(func() error {
		transaction, err := db.Begin()
		if err != nil {
			return err
		}
		defer transaction.Rollback()
		if err := insertBoth(transaction); err != nil {
			return err
		}
		return transaction.Commit()
	}))
	http.Handle("/late", handler(func() error {
		go func() {
			time.Sleep(250 * time.Millisecond)
			_, _ = db.Exec("insert into missing values (1)")
		}()
		return insertBoth(db)
	}))
	http.Handle("/slow", handler(func() error {
		_, err := db.Exec("select pg_sleep(0.5)")
		return err
	}))
	queue := make(chan bool, 1000)
	go func() {
		for range queue {
			_ = insertBoth(db)
		}
	}()
	http.Handle("/queued", handler(func() error {
		queue <- true
		return nil
	}))
	log.Fatal(http.ListenAndServe(":3000", nil))
}
