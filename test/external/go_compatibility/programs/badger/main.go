package main

import (
	"example.com/compatibility/must"
	"github.com/dgraph-io/badger/v4"
)

func main() {
	options := badger.DefaultOptions("data").WithSyncWrites(true)
	db := must.Get(badger.Open(options))
	must.Do(db.Update(func(tx *badger.Txn) error { return tx.Set([]byte("greeting"), []byte("hello")) }))
	must.Do(db.Close())
	must.Do(must.Get(badger.Open(options)).View(func(tx *badger.Txn) error {
		must.Report(must.Get(must.Get(tx.Get([]byte("greeting"))).ValueCopy(nil)))
		return nil
	}))
}
