// The test of edits puts imports and statements in the place of the comments in capitals.
package edits

import (
	"fmt"
	"io"
	"math/rand"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	// IMPORTS
)

type store struct {
	mutex  sync.Mutex
	events []string
}

func (s *store) String() string {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return fmt.Sprint(len(s.events))
}

func (s *store) add(values ...any) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.events = append(s.events, fmt.Sprint(values...))
}

var garbage []byte

// TestEverything prints all that a schedule, a clock or a random number can affect.
func TestEverything(t *testing.T) {
	start := time.Now()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, rand.Int())
	}))
	defer server.Close()
	var shared store
	var count atomic.Int32
	var group sync.WaitGroup
	left, right := make(chan int), make(chan int)
	close(left)
	close(right)
	for worker := range 4 {
		group.Go(func() {
			for round := range 15 {
				keys := map[int]bool{}
				for key := range 20 {
					keys[key] = true
				}
				// LOG
				random := rand.New(rand.NewSource(time.Now().UnixNano()))
				garbage = make([]byte, 300_000)
				select {
				case <-left:
					shared.add(worker, " left ", count.Add(1), random.Int())
				case <-right:
					shared.add(worker, " right ", count.Add(1), time.Since(start))
				}
				time.Sleep(time.Duration(rand.Intn(3)) * time.Millisecond)
				for key := range keys {
					shared.add(key)
					break
				}
				if round%5 == 0 {
					response, err := http.Get(server.URL)
					if err != nil {
						t.Error(err)
						return
					}
					body, _ := io.ReadAll(response.Body)
					response.Body.Close()
					shared.add(string(body))
				}
			}
		})
	}
	group.Wait()
	fmt.Println("outcome", shared.events)
}

func TestLostUpdate(t *testing.T) {
	var count atomic.Int32
	var group sync.WaitGroup
	for range 3 {
		group.Go(func() {
			value := count.Load()
			// COMMENT
			count.Store(value + 1)
		})
	}
	group.Wait()
	if count.Load() != 3 {
		t.Fatal("an update is lost")
	}
}
