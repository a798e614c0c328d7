// Added to package os/signal.

package signal

import "syscall"

// What happens to a signal.
const (
	simDefault = iota
	simNotify
	simIgnore
)

//go:wasmimport detcd set_signal
func simSetSignal(signal, disposition int32)

//go:wasmimport detcd signal_disposition
func simDisposition(signal int32) int32

// simNextSignal blocks. Its result is the signal's number.
//
//go:wasmimport detcd next_signal
func simNextSignal() syscall.Errno

func simLoop() {
	for {
		process(syscall.Signal(syscall.SimError(simNextSignal()).(syscall.Errno)))
	}
}
