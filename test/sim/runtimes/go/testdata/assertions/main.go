// A program with assertions. Its argument selects an experiment. The tests supply go.mod and the library.
package main

import (
	"fmt"
	"math"
	"os"
	"time"

	"example.com/library"
	"github.com/antithesishq/antithesis-sdk-go/assert"
	"github.com/antithesishq/antithesis-sdk-go/lifecycle"
	"github.com/antithesishq/antithesis-sdk-go/random"
)

func main() {
	lifecycle.SetupComplete(nil)
	time.Sleep(500 * time.Millisecond)
	library.Use(false)
	switch os.Args[1] {
	case "correct":
		check(1)
		checkFirstStart()
	case "wrong":
		check(-1)
		os.Exit(0)
	case "silent":
		check(1)
	case "random":
		fmt.Println(random.GetRandom())
	}
	time.Sleep(time.Hour)
}

func check(balance int) {
	ok := balance > 0
	assert.Always(ok, "always", map[string]any{"id": uint64(math.MaxUint64)}) // the invariant
	assert.AlwaysOrUnreachable(ok, "odd details", map[string]any{"ratio": math.NaN(), "done": make(chan int)})
	assert.AlwaysGreaterThan(balance, 0, "numeric", nil)
	assert.AlwaysSome([]assert.NamedBool{{First: "ok", Second: ok}}, "boolean", nil)
	assert.Sometimes(ok, "sometimes", nil)
	assert.SometimesLessThan(0, balance, "sometimes numeric", nil)
	assert.SometimesAll([]assert.NamedBool{{First: "ok", Second: ok}}, "sometimes boolean", nil)
	if ok {
		assert.Reachable("reachable", nil)
	} else {
		assert.Unreachable("unreachable", nil)
	}
}

func checkFirstStart() {
	assert.AlwaysOrUnreachable(os.Mkdir("started", 0o755) == nil, "first start", nil)
}
