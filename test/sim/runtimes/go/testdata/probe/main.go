// Probe runs the experiment that its first argument names, and prints what it observes as lines of JSON.
package main

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

var experiments = map[string]func(){
	"identity": identity,
	"order":    order,
	"tick":     tick,
	"signals":  signals,
	"race":     race,
	"panic":    func() { fail(nil) },
	"deadlock": func() { <-make(chan int) },
	"exit":     func() { os.Exit(3) },
	"spawn":    spawn,
	"profiled": profiled,
	"spin":     spin,
	"busy":     busy,
	"forever":  forever,
	"loop":     loop,
	"files":    files,
	"journal":  journal,
	"lock":     lock,
	"mapping":  mapping,
	"mapped":   mapped,
	"overflow": overflow,
	"echo":     echo,
	"dial":     dial,
	"flood":    flood,
	"wildcard": wildcard,
	"exhaust":  exhaust,
	"recurse":  func() { report("depth", "sum", recurse(must(strconv.Atoi(os.Args[2])))) },
	"noise":    noise,
	"locks":    takeLocks,
	"abba":     deadlock,
	"sleep":    oversleep,
}

func main() {
	experiments[os.Args[1]]()
}

// report takes pairs of a name and a value.
func report(topic string, fields ...any) {
	line := fmt.Sprintf(`{"msg":%q`, topic)
	for i := 0; i < len(fields); i += 2 {
		switch value := fields[i+1].(type) {
		case int, int64, bool:
			line += fmt.Sprintf(`,%q:%v`, fields[i], value)
		default:
			line += fmt.Sprintf(`,%q:%q`, fields[i], fmt.Sprint(value))
		}
	}
	fmt.Println(line + "}") // the output
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func identity() {
	report("identity", "host", must(os.Hostname()), "args", os.Args, "role", os.Getenv("ROLE"),
		"config", string(must(os.ReadFile("config"))), "pid", os.Getpid())
}

func order() {
	var group sync.WaitGroup
	var started, keys []int
	set := map[int]bool{}
	for i := range 20 {
		set[i] = true
		group.Go(func() { started = append(started, i) })
	}
	group.Wait()
	for key := range set {
		keys = append(keys, key)
	}
	random := make([]byte, 8)
	rand.Read(random)
	runtime.GC()
	report("order", "goroutines", started, "keys", keys, "random", random)
}

func tick() {
	start := time.Now()
	for range time.Tick(time.Second) {
		report("tick", "wallMs", time.Now().UnixMilli()-start.UnixMilli(), "elapsedMs", time.Since(start).Milliseconds())
	}
}

func signals() {
	received := make(chan os.Signal, 1)
	signal.Notify(received, syscall.SIGTERM)
	report("signal", "name", <-received)
	time.Sleep(100 * time.Millisecond)
	signal.Stop(received)
	syscall.Kill(os.Getpid(), syscall.SIGTERM)
}

// race withdraws twice if a goroutine stalls between its check and its withdrawal.
func race() {
	var mutex sync.Mutex
	balance := 0
	withdraw := func() {
		mutex.Lock()
		isCovered := balance > 0
		mutex.Unlock()
		if isCovered {
			mutex.Lock() // the withdrawal
			balance--
			mutex.Unlock()
		}
	}
	for range time.Tick(100 * time.Millisecond) {
		var group sync.WaitGroup
		balance = 1
		group.Go(withdraw)
		group.Go(withdraw)
		group.Wait()
		if balance < 0 {
			panic("overdrawn")
		}
	}
}

// takeLocks deadlocks beside a running goroutine, so that the runtime does not notice.
func takeLocks() {
	go tick()
	deadlock()
}

func oversleep() {
	time.Sleep(time.Hour) // the long sleep
}

// deadlock takes two locks in both orders.
func deadlock() {
	var first, second sync.Mutex
	go func() {
		first.Lock()
		time.Sleep(time.Second)
		second.Lock() // the second lock
	}()
	second.Lock()
	time.Sleep(time.Second)
	first.Lock() // the first lock
}

func fail(counts map[string]int) {
	counts["x"]++ // the panic
}

func recurse(depth int) int { // the recursion
	if depth == 0 {
		return 0
	}
	return 1 + recurse(depth-1)
}

// noise does harmless things, and then panics.
func noise() {
	syscall.Kill(os.Getpid(), syscall.SIGUSR1)
	output := must(os.OpenFile("/dev/stderr", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644))
	fmt.Fprintln(output, "fatal error: only a log line")
	output.Close()
	println("still running")
	fail(nil)
}

func spawn() {
	_, err := os.StartProcess("/bin/true", nil, &os.ProcAttr{}) // the spawn
	check(err)
}

func spin() {
	var isDue atomic.Bool
	time.AfterFunc(3*time.Millisecond, func() { isDue.Store(true) })
	for !isDue.Load() {
		runtime.Gosched()
	}
	for start := time.Now(); time.Since(start) < 3*time.Millisecond; {
	}
	report("spin")
}

func busy() {
	for start := time.Now(); time.Since(start) < 3*time.Second; {
	}
	report("busy")
	time.Sleep(time.Hour)
}

func forever() {
	for {
		runtime.Gosched() // the spinning
	}
}

func loop() { // the loop
	for {
	}
}

var ballast []byte

// profiled samples each allocation, also those of timers on the system stack. With the ballast, the address of a
// goroutine looks like that of a function.
func profiled() {
	ballast = make([]byte, 257<<20)
	runtime.MemProfileRate = 1
	runtime.MemProfile(nil, false)
	var done sync.WaitGroup
	for range 2000 {
		done.Go(func() {
			time.AfterFunc(time.Millisecond, func() { time.Sleep(time.Second) })
			time.Sleep(time.Second)
		})
		time.Sleep(100 * time.Microsecond)
	}
	done.Wait()
	report("profiled")
}
