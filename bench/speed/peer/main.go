// Runs Porcupine on a register history, for comparison with the linearizability checker of detcd.
// Each input line: key, client, call, return, kind (0 read, 1 write, 2 swap), expected, new value, result.
package main

import (
	"bufio"
	"fmt"
	"os"
	"time"

	"github.com/anishathalye/porcupine"
)

type input struct{ key, kind, expected, value int }

func step(state, in, out any) (bool, any) {
	held, request, result := state.(int), in.(input), out.(int)
	switch request.kind {
	case 0:
		return held == result, held
	case 1:
		return true, request.value
	}
	succeeded := held == request.expected
	if succeeded != (result == 1) {
		return false, held
	}
	if succeeded {
		return true, request.value
	}
	return true, held
}

func partition(history []porcupine.Operation) [][]porcupine.Operation {
	keys := map[int][]porcupine.Operation{}
	for _, operation := range history {
		key := operation.Input.(input).key
		keys[key] = append(keys[key], operation)
	}
	parts := make([][]porcupine.Operation, 0, len(keys))
	for _, part := range keys {
		parts = append(parts, part)
	}
	return parts
}

func main() {
	file, err := os.Open(os.Args[1])
	if err != nil {
		panic(err)
	}
	history := []porcupine.Operation{}
	lines := bufio.NewScanner(file)
	for lines.Scan() {
		var in input
		var client, output int
		var call, end int64
		fmt.Sscan(lines.Text(), &in.key, &client, &call, &end, &in.kind, &in.expected, &in.value, &output)
		history = append(history, porcupine.Operation{ClientId: client, Input: in, Call: call, Output: output, Return: end})
	}
	model := porcupine.Model{Init: func() any { return -1 }, Step: step, Partition: partition}
	best := time.Duration(0)
	verdict := porcupine.Unknown
	begin := time.Now()
	for i := 0; i < 10 && time.Since(begin) < 3*time.Second; i++ {
		start := time.Now()
		verdict = porcupine.CheckOperationsTimeout(model, history, 5*time.Second)
		if spent := time.Since(start); i == 0 || spent < best {
			best = spent
		}
	}
	fmt.Println(verdict, best.Microseconds())
}
