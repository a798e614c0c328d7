// Added to package runtime. Each goroutine belongs to the test that has started it, directly or through other goroutines
// and timers. The simulator learns which test is running (see ../test_owners.ts).

package runtime

import _ "unsafe" // for go:linkname

// simNewTest returns the id of a test that the running goroutine begins. It is never 0, which stands for no test.
//
//go:wasmimport detcd new_test
func simNewTest(name string, goroutine uint32) uint32

// simRunsFor reports the goroutine that runs from now on. isCounted is false in a free call and in a garbage collection.
//
//go:wasmimport detcd runs_for
func simRunsFor(test, goroutine uint32, isCounted bool)

// simTakesOver returns 1 if the sender's test is open and the receiver's has ended.
//
//go:wasmimport detcd takes_over
func simTakesOver(sender, receiver uint32) uint32

var simHasTests bool

//go:linkname simBeginTest
func simBeginTest(name string) {
	simHasTests = true
	getg().simTest = simNewTest(name, uint32(getg().goid))
}

// simReportOwner is called when gp is about to run, and around its free calls and garbage collections. freeDepth is its
// number of free calls from now on.
func simReportOwner(gp *g, freeDepth uint32) {
	if simHasTests {
		simRunsFor(gp.simTest, uint32(gp.goid), gp.sim.isUser && freeDepth == 0 && simRunnable.collector == 0)
	}
}

// simHandOver gives a goroutine that has outlived its test to the test that sends it work.
func simHandOver(sender, receiver *g) {
	from, to := sender.simTest, receiver.simTest
	if from == to || from == 0 || to == 0 || simTakesOver(from, to) == 0 {
		return
	}
	if receiver.simTest = from; receiver == getg() {
		simReportOwner(receiver, receiver.sim.free.depth)
	}
}

// simInheritTest leaves the runtime's own goroutines without a test, since they serve all of them.
func simInheritTest(gp, parent *g) {
	if gp.simTest = 0; gp.sim.isUser {
		gp.simTest = parent.simTest
	}
}
