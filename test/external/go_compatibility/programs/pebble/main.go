package main

import (
	"example.com/compatibility/must"
	"github.com/cockroachdb/pebble"
)

func main() {
	db := must.Get(pebble.Open("data", &pebble.Options{}))
	must.Do(db.Set([]byte("greeting"), []byte("hello"), pebble.Sync))
	must.Do(db.Flush())
	must.Do(db.Close())
	value, _, err := must.Get(pebble.Open("data", &pebble.Options{})).Get([]byte("greeting"))
	must.Do(err)
	must.Report(value)
}
