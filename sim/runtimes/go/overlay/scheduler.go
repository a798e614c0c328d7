// Added to package runtime. It picks the goroutine that runs next, and draws the program's random numbers. Neither may
// depend on how much the program has allocated, or an added log line would change the run:
//
//   - The runtime's own goroutines run first, and draw nothing.
//   - A garbage collection runs to its end, and then the goroutine that started it goes on.
//   - Each goroutine has its own random stream for each purpose.

package runtime

import (
	"internal/runtime/sys"
	_ "unsafe" // for go:linkname
)

// simGoroutine is the last field of a goroutine's descriptor.
type simGoroutine struct {
	// isUser is false for the runtime's own goroutines, including those that run finalizers.
	isUser bool
	// isYielding is set from a call of Gosched until the goroutine is queued.
	isYielding bool
	// turn, left and right place a runnable goroutine in simRunnable.heap.
	turn        uint64
	left, right guintptr
	seed        uint64
	// draws counts the numbers that each stream has returned.
	draws [simStreams]uint64
	// steps counts the calls of simBeginStep.
	steps uint64
	free  simFreeState
}

// The random streams of a goroutine.
const (
	simTurnStream = iota
	simChildStream
	simSelectStream
	simProgramStream
	// The arguments of a log line may draw from these two, so they skip ahead to a fixed place at each preemption point
	// and whenever the goroutine is picked.
	simMapOrderStream
	simRuntimeStream
	// simFreeStream takes the place of all others in a free call.
	simFreeStream
	simStreams
)

var simRunnable struct {
	// heap is a skew heap of the program's goroutines, with the earliest turn at its root.
	heap guintptr
	// turn is that of the last goroutine that was picked.
	turn   uint64
	system gQueue
	// collector is the program's goroutine that waits for a garbage collection. No other runs meanwhile.
	collector        guintptr
	isCollectorReady bool
}

// simTurnBits is the number of fractional bits of a turn.
const simTurnBits = 20

// simDraw returns the next number of a stream, with the mixing function of SplitMix64.
//
//go:nosplit
func simDraw(state *simGoroutine, stream uint64) uint64 {
	if state.free.depth > 0 && stream != simTurnStream {
		stream = simFreeStream
	}
	state.draws[stream]++
	x := (simShared.seed ^ state.seed) + (state.draws[stream]*simStreams+stream)*0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

//go:linkname simProgramRand
func simProgramRand() uint64 { return simDraw(&getg().sim, simProgramStream) }

//go:linkname simMapOrder
func simMapOrder() uint64 { return simDraw(&getg().sim, simMapOrderStream) }

func simSelectRand() uint32 { return uint32(simDraw(&getg().sim, simSelectStream)) }

func simSelectBelow(count uint32) uint32 {
	return uint32(uint64(simSelectRand()) * uint64(count) >> 32)
}

func simStartGoroutine(gp, parent *g) {
	gp.sim = simGoroutine{isUser: !isSystemGoroutine(gp, false)}
	if gp.sim.isUser {
		gp.sim.seed = simDraw(&parent.sim, simChildStream)
	}
}

// simNext empties Go's run queues, and returns the goroutine that runs next, or nil.
func simNext(pp *p) *g {
	for local := runqdrain(pp); !local.empty(); {
		simEnqueue(local.pop())
	}
	for !sched.runq.empty() {
		simEnqueue(sched.runq.pop())
	}
	runnable := &simRunnable
	if gp := runnable.system.pop(); gp != nil || sched.disable.user {
		return gp
	}
	if runnable.isCollectorReady {
		runnable.isCollectorReady = false
		return runnable.collector.ptr()
	}
	if runnable.collector != 0 || runnable.heap == 0 {
		return nil
	}
	gp := runnable.heap.ptr()
	state := &gp.sim
	runnable.heap, runnable.turn = simMerge(state.left, state.right), state.turn
	simBeginStep(state)
	return gp
}

// simBeginStep forgets what the arguments of log lines may have done since a goroutine's last preemption point.
func simBeginStep(state *simGoroutine) {
	state.steps++
	if state.free.depth == 0 {
		state.free.points = 0
	}
	state.draws[simMapOrderStream], state.draws[simRuntimeStream] = state.steps<<24, state.steps<<24
	simEndReadings()
}

// simEnqueue gives a goroutine its turn. The wait is exponentially distributed, so each runnable goroutine is equally
// likely to be next, in whichever order they were queued. One that yields lets the others go first.
func simEnqueue(gp *g) {
	runnable, state := &simRunnable, &gp.sim
	switch {
	case gp == runnable.collector.ptr():
		runnable.isCollectorReady = true
	case !state.isUser:
		runnable.system.pushBack(gp)
	default:
		random := simDraw(state, simTurnStream)
		wait := uint64(sys.LeadingZeros64(random))
		if state.isYielding {
			wait += 64
		}
		state.turn = runnable.turn + wait<<simTurnBits + random%(1<<simTurnBits)
		state.isYielding, state.left, state.right = false, 0, 0
		runnable.heap = simMerge(runnable.heap, gp.guintptr())
	}
}

func simMerge(a, b guintptr) (root guintptr) {
	slot := &root
	for a != 0 && b != 0 {
		if x, y := &a.ptr().sim, &b.ptr().sim; y.turn < x.turn || y.turn == x.turn && y.seed < x.seed {
			a, b = b, a
		}
		*slot = a
		node := &a.ptr().sim
		a, node.right, slot = node.right, node.left, &node.left
	}
	*slot = a | b
	return root
}

// simYield is called by Gosched.
func simYield() {
	if simIsProgram() {
		*simCalls() += simYieldCalls
		simPoint()
		getg().sim.isYielding = true
	}
}

// simIsProgram reports whether the running code is the program's, and not the runtime's.
//
//go:nosplit
func simIsProgram() bool { return getg().sim.isUser && simRunnable.collector == 0 }

// simStartCollection calls gcStart, which then returns only when the collection is over.
func simStartCollection(trigger gcTrigger) {
	simRunnable.collector.set(getg())
	gcStart(trigger)
	simRunnable.collector = 0
}

// simCollect calls GC, and then yields, because a loop may collect until another goroutine has done something.
func simCollect() {
	simRunnable.collector.set(getg())
	GC()
	simRunnable.collector = 0
	Gosched()
}
