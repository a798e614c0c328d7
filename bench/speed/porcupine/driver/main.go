// Checks history files with Porcupine: driver FILE...
// It prints the verdicts as JSON.
package main

import (
	"encoding/json"
	"hash/maphash"
	"log"
	"os"

	"github.com/anishathalye/porcupine"
)

type kind uint8

const (
	get kind = iota
	put
	appendTo
	compareAndSwap
)

// A request is the input of an operation. For a get, value is the response.
type request struct {
	kind                 kind
	key, expected, value string
}

var hashSeed = maphash.MakeSeed()

// The state is the value of one key. An unwritten key holds the empty string.
var model = porcupine.Model{
	Partition: partitionByKey,
	Init:      func() any { return "" },
	Step:      step,
	Equal:     func(a, b any) bool { return a.(string) == b.(string) },
	Hash:      func(state any) uint64 { return maphash.String(hashSeed, state.(string)) },
}

// The output is whether the operation is known to have succeeded.
func step(state, input, output any) (bool, any) {
	held, request := state.(string), input.(*request)
	switch request.kind {
	case get:
		return held == request.value, state
	case put:
		return true, request.value
	case appendTo:
		return true, held + request.value
	}
	if held == request.expected {
		return true, request.value
	}
	return !output.(bool), state
}

func partitionByKey(history []porcupine.Operation) [][]porcupine.Operation {
	// Counting first allocates each partition once.
	sizes := map[string]int{}
	for i := range history {
		sizes[history[i].Input.(*request).key]++
	}
	indexes := make(map[string]int, len(sizes))
	partitions := make([][]porcupine.Operation, 0, len(sizes))
	for key, size := range sizes {
		indexes[key] = len(partitions)
		partitions = append(partitions, make([]porcupine.Operation, 0, size))
	}
	for _, operation := range history {
		at := indexes[operation.Input.(*request).key]
		partitions[at] = append(partitions[at], operation)
	}
	return partitions
}

func main() {
	log.SetFlags(0)
	var verdicts []string
	for _, path := range os.Args[1:] {
		history, err := readHistory(path)
		if err != nil {
			log.Fatal(err)
		}
		verdict := "failed"
		if porcupine.CheckOperations(model, history) {
			verdict = "passed"
		}
		verdicts = append(verdicts, verdict)
	}
	report := map[string]any{"verdicts": verdicts}
	if err := json.NewEncoder(os.Stdout).Encode(report); err != nil {
		log.Fatal(err)
	}
}
