// Added to package runtime. It reports the panics that a program handles (see ../recovered_panics.ts).

package runtime

import (
	"internal/abi"
	"unsafe"
)

//go:wasmimport detcd handled_panic
//go:noescape
func simHandledPanic(text string, stack unsafe.Pointer, length uint32, isExiting, isString bool)

// simPanicCall reports one call on the stack of a panic. isRecovering marks the one that goes on.
//
//go:wasmimport detcd panic_call
func simPanicCall(name, file string, isRecovering bool)

var simStack [8192]byte

// simReportPanic is called when a goroutine recovers or exits the process. It skips the values of the program's own
// types, because their methods may have effects.
func simReportPanic(isExiting bool) {
	p := getg()._panic
	if p == nil || p.goexit {
		return
	}
	text, isString := "", false
	switch value := p.arg.(type) {
	case string:
		text, isString = value, true
		if !isExiting && text != "" {
			simReportCalls(p)
		}
	case error:
		switch toRType(efaceOf(&p.arg)._type).string() {
		case "*errors.errorString", "*fmt.wrapError", "*net.OpError", "*url.Error", "*fs.PathError":
			text = value.Error()
		case "*runtime.TypeAssertionError", "runtime.errorString", "runtime.errorAddressString", "runtime.plainError",
			"runtime.boundsError", "maps.unhashableTypeError":
			text = value.Error()
			if !isExiting {
				simReportCalls(p)
			}
		}
	}
	if text != "" {
		simHandledPanic(text, unsafe.Pointer(&simStack), uint32(Stack(simStack[:], false)), isExiting, isString)
	}
}

// simReportCalls reports the goroutine's calls, innermost first. The text of Stack would not do: it is cut short, and
// does not show whose deferred call is running.
func simReportCalls(p *_panic) {
	gp := getg()
	systemstack(func() {
		var stack unwinder
		for stack.init(gp, 0); stack.valid(); stack.next() {
			inlined, call := newInlineUnwinder(stack.frame.fn, stack.symPC())
			for ; call.valid(); call = inlined.next(call) {
				if function := inlined.srcFunc(call); function.funcID != abi.FuncIDWrapper {
					file, _ := inlined.fileLine(call)
					simPanicCall(function.name(), file, stack.frame.sp == uintptr(p.sp) && !inlined.isInlined(call))
				}
			}
		}
	})
}
