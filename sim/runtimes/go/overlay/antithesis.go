// Replaces the handlers in package internal of Antithesis's SDK (see ../antithesis_sdk.ts). The SDK's other
// packages call the exported functions and handler.output.

package internal

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
)

//go:wasmimport detcd sdk_output
//go:noescape
func simOutput(record string)

type simHandler struct{}

func (simHandler) output(record []byte) { simOutput(string(record)) }

var handler simHandler

func Json_data(record any) error {
	encoded, err := json.Marshal(record)
	if err != nil {
		simRepairDetails(reflect.ValueOf(record))
		encoded, err = json.Marshal(record)
	}
	if err == nil {
		handler.output(encoded)
	}
	return err
}

// simRepairDetails replaces each detail of an assertion that JSON cannot hold, such as NaN or a channel.
// Otherwise older versions of the SDK would drop the assertion, even a failed one.
func simRepairDetails(record reflect.Value) {
	if record.Type().Name() != "wrappedAssertInfo" {
		return
	}
	field := reflect.Indirect(record.Field(0)).FieldByName("Details")
	details, ok := field.Interface().(map[string]any)
	if !ok {
		return
	}
	// The original map belongs to the program.
	repaired := map[string]any{}
	for name, value := range details {
		if _, err := json.Marshal(value); err != nil {
			value = fmt.Sprintf("(%v)", err)
		}
		repaired[name] = value
	}
	field.Set(reflect.ValueOf(repaired))
}

// Get_random follows from the run's seed, like all of Go's randomness.
func Get_random() uint64 { return rand.Uint64() }

// Code coverage is not collected.

func InitCoverage(uint64, string) uint64     { return 0 }
func Notify(uint64) bool                     { return false }
func NotifyV2(uint64, uint64) (uint64, bool) { return 0, false }
func LeaseGeneration() (uint64, bool)        { return 0, false }
