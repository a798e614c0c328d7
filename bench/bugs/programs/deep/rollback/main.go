// A journal in bbolt, which does not store its free list. A failed update is tried again.
package main

import (
	"fmt"
	"log"
	"time"

	bolt "go.etcd.io/bbolt"
)

func main() {
	db, err := bolt.Open("/data/journal.db", 0o600, &bolt.Options{NoFreelistSync: true})
	if err != nil {
		log.Fatal(err)
	}
	for range time.Tick(200 * time.Millisecond) {
		var n uint64
		err := db.Update(func(tx *bolt.Tx) error {
			journal, err := tx.CreateBucketIfNotExists([]byte("journal"))
			if err != nil {
				return err
			}
			n, _ = journal.NextSequence()
			return journal.Put(fmt.Appendf(nil, "%08d", n), make([]byte, 500))
		})
		if err != nil {
			log.Print("update failed: ", err)
		} else {
			log.Printf(`issued {"n":%d}`, n)
		}
	}
}
