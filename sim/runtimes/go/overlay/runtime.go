// Added to package runtime. The simulator decides everything: this file asks it through the imports of the
// module "detcd" (see ../process.ts), or reads what it has stored in simShared.

package runtime

import (
	"internal/stringslite"
	"unsafe"
)

// simShared holds what is needed too often for a call of JavaScript. ../shared_state.ts describes the fields.
var simShared struct {
	clockNs, wallSeconds, wallNs int64
	seed                         uint64
	points, quietPoints          uint32
	hasEvents, isObserved        bool
}

// The registers of a paused process.
var simSP, simG uint64

// simPause unwinds the WebAssembly stack and returns from _start. The next call of _start continues from here.
func simPause()

//go:wasmimport detcd symbols
func simSymbols(pcHeader, gofunc, text uint32)

// simShare passes the addresses of simShared and of the variable that holds the end of the used memory.
//
//go:wasmimport detcd share
func simShare(shared, memoryEnd uint32)

// simWait ties the goroutine to the operation that it has just started.
//
//go:wasmimport detcd wait
func simWait(g uint32)

//go:wasmimport detcd result
func simResult(g uint32) uint32

//go:wasmimport detcd crash
func simCrash()

// simMain reports that all packages are initialized.
//
//go:wasmimport detcd main
func simMain()

// simCallerFile undoes -trimpath for the module under test, whose tests often find their files from runtime.Caller.
func simCallerFile(file string) string {
	if module := gogetenv("DETCD_MODULE"); module != "" && stringslite.HasPrefix(file, module+"/") {
		return gogetenv("DETCD_MODULE_DIR") + file[len(module):]
	}
	return file
}

func simStart() {
	module := &firstmoduledata
	simSymbols(uint32(uintptr(unsafe.Pointer(module.pcHeader))), uint32(module.gofunc), uint32(module.text))
	simShare(uint32(uintptr(unsafe.Pointer(&simShared))), uint32(uintptr(unsafe.Pointer(&bloc))))
}

// simAwait blocks the goroutine until the operation that it has just started is complete, and returns its result.
//
//go:linkname simAwait syscall.simAwait
func simAwait() uint32 {
	id := uint32(uintptr(unsafe.Pointer(getg())))
	simWait(id)
	netpollGenericInit()
	netpollAdjustWaiters(1)
	gopark(nil, nil, waitReasonIOWait, traceBlockNet, 1)
	return simResult(id)
}

// simReserve returns memory that the garbage collector does not manage, or nil.
//
//go:linkname simReserve syscall.simReserve
func simReserve(bytes uintptr) (address unsafe.Pointer) {
	systemstack(func() {
		lock(&memlock)
		address = sbrk(bytes)
		unlock(&memlock)
	})
	return address
}
