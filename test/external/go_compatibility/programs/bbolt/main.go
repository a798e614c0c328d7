package main

import (
	"example.com/compatibility/must"
	"go.etcd.io/bbolt"
)

func main() {
	db := must.Get(bbolt.Open("data.db", 0o600, nil))
	must.Do(db.Update(func(tx *bbolt.Tx) error {
		return must.Get(tx.CreateBucket([]byte("words"))).Put([]byte("greeting"), []byte("hello"))
	}))
	must.Do(db.Close())
	must.Do(must.Get(bbolt.Open("data.db", 0o600, nil)).View(func(tx *bbolt.Tx) error {
		must.Report(tx.Bucket([]byte("words")).Get([]byte("greeting")))
		return nil
	}))
}
