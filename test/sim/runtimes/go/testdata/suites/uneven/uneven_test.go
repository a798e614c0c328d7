package uneven

import (
	"log"
	"os"
	"sync"
	"testing"
	"time"
)

var sum uint64

// compute makes no calls, and takes about a tenth of a second.
func compute() {
	for i := range uint64(20_000_000) {
		sum += i * i
	}
}

func TestComputes(t *testing.T) {
	t.Parallel()
	t.Run("subtest", func(t *testing.T) { compute() })
}

// It waits while the others compute.
func TestCheap(t *testing.T) {
	t.Parallel()
	time.Sleep(time.Second)
}

func TestWorker(t *testing.T) {
	done := make(chan struct{})
	go func() {
		compute()
		close(done)
	}()
	<-done
}

func TestLogs(t *testing.T) {
	if os.Getenv("VERBOSE") != "" {
		log.Print(expensive{})
	}
}

type expensive struct{}

func (expensive) String() string {
	compute()
	return "done"
}

// It needs TestWorker, which runs before it.
func TestDepends(t *testing.T) {
	if sum == 0 {
		t.Fatal("nothing was computed")
	}
}

func TestSkips(t *testing.T) { t.Skip() }

func TestFails(t *testing.T) {
	compute()
	t.Error("wrong")
}

var jobs = make(chan func())

var startWorker = sync.OnceFunc(func() {
	go func() {
		for job := range jobs {
			job()
		}
	}()
})

// submit returns when the worker has done the job, and so takes the next one.
func submit(job func()) {
	startWorker()
	jobs <- job
	jobs <- func() {}
}

func TestPoolStarts(t *testing.T) { submit(func() {}) }
func TestPoolWorks(t *testing.T)  { submit(compute) }
