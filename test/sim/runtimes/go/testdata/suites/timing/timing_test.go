package timing

import (
	"context"
	"fmt"
	"io"
	"log"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func relay(stages int) <-chan int {
	first := make(chan int)
	last := first
	for range stages {
		from, to := last, make(chan int)
		go func() { to <- <-from }()
		last = to
	}
	go func() { first <- 1 }()
	return last
}

// The timeout is set after the first stalls have begun, and the work itself takes 40 % of it.
func TestSoundTimeout(t *testing.T) {
	done := relay(30)
	time.Sleep(time.Millisecond)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	for _, step := range []<-chan int{done, relay(30), relay(30), relay(30)} {
		select {
		case <-step:
			time.Sleep(5 * time.Millisecond)
		case <-ctx.Done():
			t.Fatal("too late")
		}
	}
}

func TestManyRows(t *testing.T) {
	for row := range 100 {
		t.Run(strconv.Itoa(row), func(t *testing.T) {
			<-relay(1)
			if deadline, _ := t.Deadline(); time.Until(deadline) < 0 {
				t.Fatal("the deadline has passed")
			}
		})
	}
}

// admitsTwo reports whether two goroutines pass a check that should admit only one.
func admitsTwo(isTaken func() bool, take func()) bool {
	admitted := make(chan bool, 4)
	var group sync.WaitGroup
	for range 4 {
		group.Go(func() {
			if !isTaken() {
				take()
				admitted <- true
			}
		})
	}
	group.Wait()
	return len(admitted) > 1
}

func TestRaceOfFunctions(t *testing.T) {
	var taken int64
	if admitsTwo(func() bool { return atomic.LoadInt64(&taken) > 0 }, func() { atomic.AddInt64(&taken, 1) }) {
		t.Fatal("two")
	}
}

func TestRaceOfBool(t *testing.T) {
	var taken atomic.Bool
	if admitsTwo(taken.Load, func() { taken.CompareAndSwap(false, true) }) {
		t.Fatal("two")
	}
}

func TestRaceOfPointer(t *testing.T) {
	var taken atomic.Pointer[int]
	if admitsTwo(func() bool { return taken.Load() != nil }, func() { taken.Store(new(int)) }) {
		t.Fatal("two")
	}
}

func TestRaceOfValue(t *testing.T) {
	var taken atomic.Value
	if admitsTwo(func() bool { return taken.Load() != nil }, func() { taken.Store(1) }) {
		t.Fatal("two")
	}
}

func TestRaceOfMap(t *testing.T) {
	var taken sync.Map
	if admitsTwo(func() bool { _, ok := taken.Load(1); return ok }, func() { taken.Store(1, 1) }) {
		t.Fatal("two")
	}
}

func TestSoundAtomics(t *testing.T) {
	var taken atomic.Bool
	var sessions sync.Map
	if admitsTwo(func() bool { return taken.Swap(true) }, func() {}) ||
		admitsTwo(func() bool { _, loaded := sessions.LoadOrStore(1, 1); return loaded }, func() {}) {
		t.Fatal("two")
	}
	var bits atomic.Uint32
	if bits.Or(6) != 0 || bits.And(3) != 6 || bits.Add(3) != 5 || bits.CompareAndSwap(4, 0) || bits.Load() != 5 {
		t.Fatal("wrong bits")
	}
}

func TestSoundSpins(t *testing.T) {
	var isDue atomic.Bool
	time.AfterFunc(time.Millisecond, func() { isDue.Store(true) })
	for !isDue.Load() {
	}
	for start := time.Now(); time.Since(start) < time.Millisecond; {
	}
}

func TestSoundClock(t *testing.T) {
	for range 3000 {
		if start := time.Now(); !time.Now().After(start) || time.Since(start) <= 0 {
			t.Fatal("the clock has not moved")
		}
	}
	start := time.Now()
	if <-time.After(time.Millisecond); time.Since(start) < time.Millisecond {
		t.Fatal("the timer is early")
	}
}

func TestSoundFinalizer(t *testing.T) {
	var isCollected atomic.Bool
	runtime.AddCleanup(new([64]byte), isCollected.Store, true)
	for !isCollected.Load() {
		runtime.GC()
	}
}

func TestSoundContextSpin(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	for child := context.WithValue(ctx, t, 1); child.Err() == nil; {
	}
}

func logged(at time.Time) time.Time {
	log.Print("called")
	return at
}

func TestSoundTimesOfLoggingFunction(t *testing.T) {
	first := logged(time.Now())
	second := logged(time.Now())
	if !second.After(first) {
		t.Fatal("two readings are equal")
	}
}

type closableWriter struct{ isClosed atomic.Bool }

func (w *closableWriter) Write(data []byte) (int, error) {
	if w.isClosed.Load() {
		return 0, io.ErrClosedPipe
	}
	return len(data), nil
}

func TestSoundPrintSpin(t *testing.T) {
	var w closableWriter
	go w.isClosed.Store(true)
	for {
		if _, err := fmt.Fprint(&w, "x"); err != nil {
			return
		}
	}
}
