package main

import (
	"example.com/compatibility/must"
	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/opt"
)

func main() {
	db := must.Get(leveldb.OpenFile("data", nil))
	must.Do(db.Put([]byte("greeting"), []byte("hello"), &opt.WriteOptions{Sync: true}))
	must.Do(db.Close())
	must.Report(must.Get(must.Get(leveldb.OpenFile("data", nil)).Get([]byte("greeting"), nil)))
}
