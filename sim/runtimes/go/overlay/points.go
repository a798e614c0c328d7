// Added to package runtime. It has the preemption points, and the free calls, such as those that log. In a free call no
// time passes, nothing is preempted, and the program's random streams stay where they are.

package runtime

import (
	"internal/runtime/sys"
	"unsafe"
)

// simPreempt returns whether the goroutine must wait. The simulator reads its stack from sp on.
//
//go:wasmimport detcd preempt
func simPreempt(sp uint32) bool

// simObserve shows the simulator the stack at a point that does not count. It never changes the run.
//
//go:wasmimport detcd observe
func simObserve(sp uint32)

// simClassifyCall tells who has called the atomic operation on the stack, as a sum of the flags below.
//
//go:wasmimport detcd classify_call
func simClassifyCall(sp uint32) uint32

const (
	// simIsOwnCall says that the caller is outside the standard library.
	simIsOwnCall = 1
	// simIsFixedCall says that the return address alone decides that.
	simIsFixedCall = 2
)

// The runtime's calls are not counted (see ../call_counter.ts), so its operations count as this many.
const (
	simPointCalls = 15
	simYieldCalls = 100
)

// simFreePointsMax is the number of points after which a free call is preempted and takes time. It may be waiting in a loop.
const simFreePointsMax = 100_000

type simFreeState struct {
	// depth is the number of free calls on the goroutine's stack.
	depth uint32
	// calls is the value of simCalls as the outermost one began. points counts the points in free calls since the
	// last step outside one, because a loop may consist of such calls alone.
	calls, points uint32
}

// simCalls returns the counter of ../call_counter.ts. Go leaves its address unused.
//
//go:nosplit
func simCalls() *uint32 { return (*uint32)(unsafe.Pointer(uintptr(4096))) }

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
	free := &gp.sim.free
	if free.depth > 0 {
		free.points++
	}
	if !simIsProgram() || free.depth > 0 && free.points < simFreePointsMax {
		if simShared.isObserved {
			simObserve(uint32(sys.GetCallerSP()))
		}
		return
	}
	*simCalls() += simPointCalls
	simBeginStep(&gp.sim)
	simShared.points++
	if simShared.points > simShared.quietPoints && simPreempt(uint32(sys.GetCallerSP())) {
		simAwait()
	}
}

// simAtomicCallers caches simClassifyCall by return address.
var simAtomicCallers [4093]struct{ pc, flags uint32 }

// simAtomicPoint is the preemption point of an atomic operation or of sync.Map, which returns to pc. It counts only
// outside the standard library, whose locks and caches use both.
//
//go:linkname simAtomicPoint
//go:noinline
func simAtomicPoint(pc uintptr) {
	caller := &simAtomicCallers[uint32(pc)%uint32(len(simAtomicCallers))]
	if caller.pc != uint32(pc) || caller.flags&simIsFixedCall == 0 {
		caller.pc, caller.flags = uint32(pc), simClassifyCall(uint32(sys.GetCallerSP()))
	}
	if caller.flags&simIsOwnCall != 0 {
		simPoint()
	}
}

//go:linkname simBeginFree
func simBeginFree() {
	free := &getg().sim.free
	if free.depth++; free.depth == 1 {
		free.calls = *simCalls()
	}
}

//go:linkname simEndFree
func simEndFree() {
	free := &getg().sim.free
	if free.depth--; free.depth == 0 && free.points < simFreePointsMax {
		*simCalls() = free.calls
	}
}

//go:linkname simIsFree
func simIsFree() bool { return getg().sim.free.depth > 0 }

// simBeginLog begins a free call that writes a log line.
//
//go:linkname simBeginLog
func simBeginLog() {
	simUndoLoggedReadings()
	simBeginFree()
}
