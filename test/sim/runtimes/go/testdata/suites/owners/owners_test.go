// Each test ends the process from another goroutine, while the bystanders run.
package owners

import (
	"log"
	"testing"
	"time"
)

func TestBystander1(t *testing.T) { wait(t) }
func TestBystander2(t *testing.T) { wait(t) }

func wait(t *testing.T) {
	t.Parallel()
	time.Sleep(time.Minute)
}

func later(end func()) {
	time.Sleep(time.Second)
	end()
}

func crash() { panic("broken") }

// The goroutine in between has ended by the time of the panic.
func TestGrandchild(t *testing.T) {
	go func() { go later(crash) }()
	wait(t)
}

func TestTimer(t *testing.T) {
	time.AfterFunc(time.Second, crash)
	wait(t)
}

func TestExit(t *testing.T) {
	go later(func() { log.Fatal("giving up") })
	wait(t)
}

func TestSubtest(t *testing.T) {
	t.Parallel()
	t.Run("good", wait)
	t.Run("bad", func(t *testing.T) {
		go later(crash)
		wait(t)
	})
}

// It has passed by the time of the panic.
func TestLeak(t *testing.T) { go later(crash) }

var jobs = make(chan func())

func TestSharedStarts(t *testing.T) {
	go func() {
		for job := range jobs {
			job()
		}
	}()
	jobs <- func() {}
}

func TestSharedBreaks(t *testing.T) {
	jobs <- func() { later(crash) }
	wait(t)
}

var isCrowded bool

func TestCrowds(t *testing.T) {
	isCrowded = true
	go later(crash)
	wait(t)
}

// It passes alone.
func TestComplains(t *testing.T) {
	t.Parallel()
	if isCrowded {
		t.Error("crowded")
	}
	time.Sleep(time.Minute)
}
