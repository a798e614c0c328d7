// Added to package runtime. It reports the panics that a program handles (see ../process.ts).

package runtime

import "unsafe"

//go:wasmimport detcd handled_panic
//go:noescape
func simHandledPanic(text string, stack unsafe.Pointer, length uint32, isExiting bool)

var simStack [8192]byte

// simReportPanic is called when a goroutine recovers or exits the process. It skips the values of the program's own
// types, because their methods may have effects.
func simReportPanic(isExiting bool) {
	p := getg()._panic
	if p == nil || p.goexit {
		return
	}
	text := ""
	switch value := p.arg.(type) {
	case string:
		text = value
	case error:
		switch toRType(efaceOf(&p.arg)._type).string() {
		case "*errors.errorString", "*fmt.wrapError", "*net.OpError", "*url.Error", "*fs.PathError",
			"*runtime.TypeAssertionError", "runtime.errorString", "runtime.errorAddressString", "runtime.plainError", "runtime.boundsError":
			text = value.Error()
		}
	}
	if text != "" {
		simHandledPanic(text, unsafe.Pointer(&simStack), uint32(Stack(simStack[:], false)), isExiting)
	}
}
