// Stores appends numbered values to an embedded store, and reports how many it finds at each start.
// Its arguments are the store's name, and "sync" or "nosync".
package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/dgraph-io/badger/v4"
)

// The memtables are small, so that a short run flushes and compacts.
const memtableBytes = 256 << 10

type store struct {
	// get returns nil for a missing key.
	get func(key []byte) []byte
	set func(key, value []byte) error
}

func openBadger(syncs bool) store {
	options := badger.DefaultOptions("data").WithSyncWrites(syncs).WithMemTableSize(memtableBytes).
		WithValueThreshold(8 << 10).WithBlockCacheSize(1 << 20).WithLoggingLevel(badger.WARNING)
	db, err := badger.Open(options)
	// badger truncates a flushed memtable's file before it removes it. If only the truncation survives, Open rejects
	// the empty file, but also extends it (dgraph-io/badger#2207). So each such file fails one attempt.
	for err != nil && strings.HasSuffix(err.Error(), "Create a new file") {
		db, err = badger.Open(options)
	}
	must(db, err)
	return store{
		get: func(key []byte) []byte {
			tx := db.NewTransaction(false)
			defer tx.Discard()
			item, err := tx.Get(key)
			if errors.Is(err, badger.ErrKeyNotFound) {
				return nil
			}
			return must(must(item, err).ValueCopy(nil))
		},
		set: func(key, value []byte) error {
			return db.Update(func(tx *badger.Txn) error { return tx.Set(key, value) })
		},
	}
}

func openPebble(syncs bool) store {
	db := must(pebble.Open("data", &pebble.Options{MemTableSize: memtableBytes}))
	return store{
		get: func(key []byte) []byte {
			value, closer, err := db.Get(key)
			if errors.Is(err, pebble.ErrNotFound) {
				return nil
			}
			defer must(closer, err).Close()
			return bytes.Clone(value)
		},
		set: func(key, value []byte) error { return db.Set(key, value, &pebble.WriteOptions{Sync: syncs}) },
	}
}

func keyOf(number int) []byte { return fmt.Appendf(nil, "%08d", number) }

// Every fourth value is large enough for badger's value log.
func valueOf(number int) []byte { return bytes.Repeat(keyOf(number), 300*(1+number%4)) }

func main() {
	db := map[string]func(bool) store{"badger": openBadger, "pebble": openPebble}[os.Args[1]](os.Args[2] == "sync")
	count := 0
	for bytes.Equal(db.get(keyOf(count)), valueOf(count)) {
		count++
	}
	fmt.Printf("recovered {\"count\":%d}\n", count)
	for ; ; time.Sleep(5 * time.Millisecond) {
		must(0, db.set(keyOf(count), valueOf(count)))
		count++
		fmt.Printf("stored {\"count\":%d}\n", count)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
