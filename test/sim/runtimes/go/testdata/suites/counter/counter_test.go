package counter

import (
	"sync"
	"testing"
	"time"
)

func addConcurrently(t *testing.T, add func(*Counter)) {
	t.Helper()
	var counter Counter
	var group sync.WaitGroup
	for range 5 {
		group.Go(func() { add(&counter) })
	}
	group.Wait()
	if got := counter.Get(); got != 5 {
		t.Fatalf("got %d, want 5", got)
	}
}

func TestFlaky(t *testing.T) {
	addConcurrently(t, (*Counter).AddInTwoSteps) // flaky
}

func TestFixed(t *testing.T) {
	addConcurrently(t, (*Counter).Add)
}

func TestHotLoop(t *testing.T) {
	var counter Counter
	start := time.Now()
	for range 10_000 {
		counter.Add()
	}
	if time.Since(start) > time.Second {
		t.Fatal("too slow")
	}
}

func TestLate(t *testing.T) {
	time.Sleep(time.Minute)
	addConcurrently(t, (*Counter).AddInTwoSteps)
}
