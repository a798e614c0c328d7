// Added to package runtime. Timers and the simulator use simShared.clockNs, which a reading does not move. But programs
// rely on time.Now to return a later time at each call, for unique names and for seeds. So its readings run ahead of that
// clock, by 1 ns each and by less than simLeadNsMax in all. Only a loop that spins on the clock moves it.

package runtime

import (
	"internal/runtime/sys"
	_ "unsafe" // for go:linkname
)

// simTimerSet reports that a timer, a ticker or a deadline is set for a time of the monotonic clock.
//
//go:wasmimport detcd timer_set
func simTimerSet(id uint32, whenNs float64, isPeriodic, isSleep bool)

//go:wasmimport detcd timer_stopped
func simTimerStopped(id uint32)

// simIsLineOnStack returns whether the line of the call that returns to pc is also on the stack.
//
//go:wasmimport detcd is_line_on_stack
func simIsLineOnStack(pc, sp uint32) bool

const (
	simLeadNsMax = 1000
	// A goroutine spins on the clock after this many readings or calls without a preemption point.
	simSpinReadings = 1000
	simSpinCalls    = 2_500_000
	// simSpinNs is the time of one round of such a loop.
	simSpinNs = 10
)

// simTimerState is a field of a timer. Unlike its address, its id is never reused.
type simTimerState struct {
	id      uint32
	isSleep bool
}

var simLastTimerID uint32

var simReadings struct {
	// lastNs is the last result of time.Now.
	lastNs int64
	// count is the number of readings since the last preemption point, and calls is simCalls at that point.
	count, calls uint32
	// callers has the return addresses of the last calls of time.Now since then, the latest first.
	callers [4]uint32
}

func simEndReadings() {
	simReadings.count, simReadings.calls, simReadings.callers[0] = 0, *simCalls(), 0
}

// simNoteReading makes a reading a preemption point if the goroutine spins on the clock. It returns false for a reading
// that must have no effect.
func simNoteReading() bool {
	if gp := getg(); !simIsProgram() || gp.sim.free.depth > 0 || gp.bubble != nil {
		return false
	}
	simReadings.count++
	if simReadings.count > simSpinReadings || int32(*simCalls()-simReadings.calls) > simSpinCalls {
		simShared.clockNs += simSpinNs
		simPoint()
		simReadings.count = simSpinReadings
	}
	return true
}

// simNextReading returns the reading for time.Since and time.Until. Nothing keeps it, so it need not be unique.
//
//go:linkname simNextReading
func simNextReading() int64 {
	simNoteReading()
	return max(simReadings.lastNs, simShared.clockNs) + 1
}

// simBeginNow is called by time.Now, which returns to pc.
//
//go:linkname simBeginNow
func simBeginNow(pc uintptr) {
	if !simNoteReading() {
		return
	}
	readings := &simReadings
	readings.lastNs = max(readings.lastNs, simShared.clockNs) + 1
	if readings.lastNs-simShared.clockNs >= simLeadNsMax {
		simShared.clockNs = readings.lastNs
	}
	copy(readings.callers[1:], readings.callers[:])
	readings.callers[0] = uint32(pc)
}

// simUndoLoggedReadings takes back the calls of time.Now among the arguments of the current log call.
//
//go:noinline
func simUndoLoggedReadings() {
	callers := &simReadings.callers
	for callers[0] != 0 && simIsLineOnStack(callers[0], uint32(sys.GetCallerSP())) {
		simReadings.lastNs--
		callers[copy(callers[:], callers[1:])] = 0
	}
}

// simNow returns the last reading of both clocks.
func simNow() (seconds int64, ns int32, monotonicNs int64) {
	monotonicNs = max(simReadings.lastNs, simShared.clockNs)
	total := simShared.wallNs + monotonicNs
	return simShared.wallSeconds + total/1e9, int32(total % 1e9), monotonicNs
}

// simSetTimer reports a timer, and returns the time at which it fires. That allows for the lead of the readings, so a
// program never measures a wait as too short.
func simSetTimer(t *timer, when, period int64) int64 {
	if t.isFake {
		return when
	}
	if t.sim.id == 0 {
		simLastTimerID++
		t.sim.id = simLastTimerID
	}
	simTimerSet(t.sim.id, float64(when), period > 0, t.sim.isSleep)
	if when <= simShared.clockNs || when > maxWhen-simLeadNsMax {
		return when
	}
	return when + simLeadNsMax
}

// simSleepNs returns how long a sleep takes. The minimum is Linux's timer slack, so a polling loop lets time pass.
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
