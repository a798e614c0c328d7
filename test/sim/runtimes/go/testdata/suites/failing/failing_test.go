package failing

import (
	"flag"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

var failsAfter = flag.Bool("fail-after", false, "fail after the tests, as a check for leaks does")

func TestMain(m *testing.M) {
	m.Run()
	if *failsAfter {
		log.Fatal("a leak")
	}
}

func TestPasses(t *testing.T) {}

// It is paused while the others end their processes.
func TestWaits(t *testing.T) { t.Parallel() }

func TestEndless(t *testing.T) {
	for {
		time.Sleep(time.Millisecond)
	}
}

func TestError(t *testing.T) {
	t.Run("bad", func(t *testing.T) {
		t.Parallel()
		t.Log("before")
		time.Sleep(time.Second)
		t.Error("wrong") // TestError
		t.Log("after")
	})
	t.Run("good", func(t *testing.T) {
		t.Parallel()
		t.Log("meanwhile")
	})
}

func TestTestify(t *testing.T) {
	assert.Equal(t, 1, 2) // TestTestify
}

func TestPanic(t *testing.T) {
	t.Run("bad", func(t *testing.T) {
		t.Parallel()
		time.Sleep(time.Second)
		panic("broken") // TestPanic
	})
	t.Run("good", func(t *testing.T) {
		t.Parallel()
		time.Sleep(2 * time.Second)
	})
}

func TestRecovered(t *testing.T) {
	t.Run("bad", func(t *testing.T) {
		defer func() {
			t.Fatal("caught", recover()) // TestRecovered
		}()
		panic("broken")
	})
}

func TestGoroutine(t *testing.T) {
	go func() { panic("broken") }() // TestGoroutine
	time.Sleep(time.Second)
}

func TestGoexit(t *testing.T) {
	runtime.Goexit()
}

func TestExit(t *testing.T) {
	log.Fatal("giving up")
}

func TestDeadlock(t *testing.T) {
	<-make(chan bool) // TestDeadlock
}

func TestHang(t *testing.T) {
	httptest.NewServer(http.NotFoundHandler())
	<-make(chan bool) // TestHang
}

func TestPipe(t *testing.T) {
	_, _, err := os.Pipe()
	assert.NoError(t, err)
}
