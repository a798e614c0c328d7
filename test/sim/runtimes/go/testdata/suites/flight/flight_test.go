// A small equivalent of the flaky test in https://github.com/golang/go/issues/11784. It sleeps to let its
// goroutines join a call in progress, and on a busy computer they come too late.
package flight

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// A flight merges the calls that overlap.
type flight struct {
	mutex   sync.Mutex
	landed  chan struct{}
	callers atomic.Int32
}

func (f *flight) do(work func()) {
	f.mutex.Lock() // arrival
	f.callers.Add(1)
	if landed := f.landed; landed != nil {
		f.mutex.Unlock()
		<-landed
		return
	}
	f.landed = make(chan struct{})
	f.mutex.Unlock()
	work()
	f.mutex.Lock()
	defer f.mutex.Unlock()
	close(f.landed)
	f.landed = nil
}

const callers = 3

func expectOneCall(t *testing.T, awaitCallers func(*flight)) {
	t.Helper()
	var shared flight
	var calls atomic.Int32
	var group sync.WaitGroup
	release := make(chan struct{})
	for range callers {
		group.Go(func() { shared.do(func() { calls.Add(1); <-release }) })
	}
	awaitCallers(&shared)
	close(release)
	group.Wait()
	if calls.Load() != 1 {
		t.Errorf("the work ran %d times", calls.Load())
	}
}

func TestFlaky(t *testing.T) {
	expectOneCall(t, func(*flight) { time.Sleep(10 * time.Millisecond) }) // flaky
}

func TestFixed(t *testing.T) {
	expectOneCall(t, func(f *flight) {
		for f.callers.Load() < callers {
			time.Sleep(time.Millisecond)
		}
	})
}
