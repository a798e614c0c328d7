package main

import (
	"bufio"
	"fmt"
	"math"
	"os"
	"strings"

	"github.com/anishathalye/porcupine"
)

// An event is one line of a history. Its status is invoke, ok, fail or info.
type event struct {
	process, status string
	request
}

var kinds = map[string]kind{"get": get, "read": get, "put": put, "write": put, "append": appendTo, "cas": compareAndSwap}

// parseMap parses a line such as
//
//	{:process 9, :type :ok, :f :put, :key "0", :value "x"}
//
// It expects this order of fields, and strings without escapes.
func parseMap(line string) (parsed event, ok bool) {
	var name string
	parsed.process, line, _ = strings.Cut(strings.TrimPrefix(line, "{:process "), ", :type :")
	parsed.status, line, _ = strings.Cut(line, ", :f :")
	name, line, _ = strings.Cut(line, `, :key "`)
	if parsed.key, line, ok = strings.Cut(line, `", :value `); !ok {
		return parsed, false
	}
	if line != "nil}" {
		parsed.value = strings.TrimSuffix(strings.TrimPrefix(line, `"`), `"}`)
	}
	parsed.kind, ok = kinds[name]
	return parsed, ok
}

// parsePair parses a line of Jepsen's usual register test, such as
//
//	{:index 7, :time 4061, :type :ok, :process 3, :f :cas, :value [12 [1 4]]}
func parsePair(line string) (parsed event, ok bool) {
	var name string
	_, line, _ = strings.Cut(line, ", :type :")
	parsed.status, line, _ = strings.Cut(line, ", :process ")
	parsed.process, line, _ = strings.Cut(line, ", :f :")
	name, line, _ = strings.Cut(line, ", :value [")
	if parsed.key, line, ok = strings.Cut(strings.TrimRight(line, "]}"), " "); !ok {
		return parsed, false
	}
	if pair, isPair := strings.CutPrefix(line, "["); isPair {
		parsed.expected, parsed.value, _ = strings.Cut(pair, " ")
	} else if line != "nil" {
		parsed.value = line
	}
	parsed.kind, ok = kinds[name]
	return parsed, ok
}

// parseLog parses a line of Jepsen's log of one register, such as
//
//	INFO  jepsen.util - 3 :ok :cas [1 4]
func parseLog(line string) (parsed event, ok bool) {
	_, line, _ = strings.Cut(line, " - ")
	fields := strings.Fields(line)
	if len(fields) < 4 {
		return parsed, false
	}
	parsed.process, parsed.status = fields[0], fields[1][1:]
	if len(fields) == 5 {
		parsed.expected, parsed.value = fields[3][1:], strings.TrimSuffix(fields[4], "]")
	} else if fields[3] != "nil" {
		parsed.value = fields[3]
	}
	parsed.kind, ok = kinds[fields[2][1:]]
	return parsed, ok
}

// readHistory reads a file as a stream, with line numbers as times. It leaves out the operations that
// constrain nothing: those that failed, and reads without a response.
func readHistory(path string) ([]porcupine.Operation, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	var history []porcupine.Operation
	pending := map[string]porcupine.Operation{}
	addUnknown := func(operation porcupine.Operation) {
		if operation.Input.(*request).kind != get {
			operation.Output, operation.Return = false, math.MaxInt64
			history = append(history, operation)
		}
	}
	lines := bufio.NewScanner(file)
	lines.Buffer(make([]byte, 1<<16), math.MaxInt32)
	for number := int64(1); lines.Scan(); number++ {
		line, parse := lines.Text(), parseLog
		if line == "" {
			continue
		}
		if strings.HasPrefix(line, "{:index") {
			parse = parsePair
		} else if line[0] == '{' {
			parse = parseMap
		}
		parsed, ok := parse(line)
		operation, isPending := pending[parsed.process]
		if !ok || isPending == (parsed.status == "invoke") {
			return nil, fmt.Errorf("%s:%d: expected a call or its response, found %q", path, number, line)
		}
		delete(pending, parsed.process)
		switch parsed.status {
		case "invoke":
			input := parsed.request
			pending[parsed.process] = porcupine.Operation{Input: &input, Call: number}
		case "ok":
			if parsed.kind == get {
				operation.Input.(*request).value = parsed.value
			}
			operation.Output, operation.Return = true, number
			history = append(history, operation)
		case "info":
			addUnknown(operation)
		case "fail":
		default:
			return nil, fmt.Errorf("%s:%d: expected invoke, ok, fail or info, found %q", path, number, parsed.status)
		}
	}
	for _, operation := range pending {
		addUnknown(operation)
	}
	return history, lines.Err()
}
