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

// simInheritTest leaves the runtime's own goroutines without a test, since they serve all of them.
func simInheritTest(gp, parent *g) {
	if gp.simTest = 0; gp.sim.isUser {
		gp.simTest = parent.simTest
	}
}
