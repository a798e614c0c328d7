package main

import (
	"os"

	"example.com/compatibility/must"
	"github.com/jmoiron/sqlx"
	_ "github.com/lib/pq"
)

func main() {
	db := sqlx.MustConnect("postgres", os.Getenv("DATABASE_URL"))
	tx := db.MustBegin()
	tx.MustExec("CREATE TABLE greetings (word text)")
	tx.MustExec("INSERT INTO greetings VALUES ($1)", "hello")
	must.Do(tx.Commit())
	var word string
	must.Do(db.Get(&word, "SELECT word FROM greetings"))
	must.Report(word)
}
