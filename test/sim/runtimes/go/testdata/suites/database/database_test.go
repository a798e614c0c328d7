package database

import (
	"database/sql"
	"os"
	"testing"

	_ "github.com/lib/pq"
)

func TestInsert(t *testing.T) {
	db, err := sql.Open("postgres", os.Getenv("DATABASE_URL"))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	var id int
	if err := db.QueryRow("insert into notes default values returning id").Scan(&id); err != nil {
		t.Fatal(err)
	}
	if err := db.QueryRow("select id from notes where id = $1", id).Scan(&id); err != nil {
		t.Fatal(err)
	}
}
