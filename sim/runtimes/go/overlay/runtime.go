// Added to package runtime. The simulator decides everything: this file asks it through the imports of the
// module "detcd" (see ../process.ts), or reads what it has stored in simShared.

package runtime

import (
	"internal/runtime/sys"
	"internal/stringslite"
	"unsafe"
)

// simShared holds what is needed too often for a call of JavaScript. ../shared_state.ts describes the fields.
var simShared struct {
	clockNs, wallSeconds, wallNs int64
	order                        uint64
	points, quietPoints          uint32
	hasEvents                    bool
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

// simTimer reports that a timer, a ticker or a deadline is set for a time of the monotonic clock.
//
//go:wasmimport detcd timer
func simTimer(whenNs float64, isPeriodic bool)

// simPreempt returns whether the goroutine must wait. The simulator reads its stack from sp on.
//
//go:wasmimport detcd preempt
func simPreempt(sp uint32) bool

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

// simSleepNs returns how long a sleep takes. Each reading moves the clock, so a very short one would be over before
// the process has paused, and a polling loop would keep time from passing. The minimum is Linux's timer slack.
func simSleepNs(ns int64) int64 {
	if ns <= 0 {
		simPoint()
		return ns
	}
	// The clock of package synctest is exact.
	if getg().bubble != nil {
		return ns
	}
	return max(ns, 50_000)
}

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

//go:nosplit
func simMonotonicClock() int64 {
	simShared.clockNs++
	return simShared.clockNs
}

//go:nosplit
func simWallClock() (seconds int64, ns int32) {
	total := simShared.wallNs + simMonotonicClock()
	return simShared.wallSeconds + total/1e9, int32(total % 1e9)
}

// simPick returns a random number below count, from the high bits of Knuth's linear congruential generator.
func simPick(count uint32) uint32 {
	simShared.order = simShared.order*6364136223846793005 + 1442695040888963407
	return uint32((simShared.order >> 32) * uint64(count) >> 32)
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

// simPoint is a preemption point.
//
//go:linkname simPoint
//go:yeswritebarrierrec
//go:noinline
func simPoint() {
	gp := getg()
	if m := gp.m; gp != m.curg || !canPreemptM(m) {
		return
	}
	simShared.points++
	if simShared.points > simShared.quietPoints && simPreempt(uint32(sys.GetCallerSP())) {
		simAwait()
	}
}

// simShuffle moves the goroutine that is to run next to the front of the run queue.
func simShuffle(pp *p) {
	if count := pp.runqtail - pp.runqhead; count > 1 {
		size := uint32(len(pp.runq))
		a, b := pp.runqhead%size, (pp.runqhead+simPick(count))%size
		pp.runq[a], pp.runq[b] = pp.runq[b], pp.runq[a]
	}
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
