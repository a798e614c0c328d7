// A server with one route for each way to panic in a handler. It requests the route that its argument names.
package main

import (
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"sync"
	"text/template"
	"time"

	"example.com/library"
)

type cart struct{ name string }

var missing *cart

func (c *cart) String() string { return c.name }

func (c *cart) Total() int {
	return len(c.name) // bug
}

func broken(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, missing.Total()) }

func recoverer(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		defer func() { recover() }()
		next(w, r)
	}
}

func nested(depth int, next http.Handler) http.Handler {
	if depth == 0 {
		return next
	}
	inner := nested(depth-1, next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { inner.ServeHTTP(w, r) })
}

func closeAgain(events chan int) {
	defer func() { recover() }()
	close(events)
}

func routes() http.Handler {
	mux := http.NewServeMux()
	route := func(name string, handle func()) {
		mux.HandleFunc("/"+name, func(http.ResponseWriter, *http.Request) { handle() })
	}
	mux.HandleFunc("/server", broken)
	mux.Handle("/middleware", recoverer(broken))
	mux.Handle("/deep", recoverer(nested(100, http.HandlerFunc(broken)).ServeHTTP))
	mux.Handle("/timeout", http.TimeoutHandler(http.HandlerFunc(broken), time.Second, ""))
	mux.HandleFunc("/itself", func(http.ResponseWriter, *http.Request) {
		defer func() { recover() }()
		var counts map[string]int
		counts["a"]++ // nil map
	})
	route("interceptor", func() { library.Intercept(func() { log.Print(missing.Total()) }) })
	badStatus := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(0) // status
	})
	mux.Handle("/status", badStatus)
	mux.Handle("/timeout-status", http.TimeoutHandler(badStatus, time.Second, ""))
	route("counter", func() {
		new(sync.WaitGroup).Done() // counter
	})

	explicit := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic("the store is down") })
	mux.Handle("/timeout-explicit", http.TimeoutHandler(explicit, time.Second, ""))
	route("log", func() { log.Panic("the store is down") })
	route("once", func() {
		connect := sync.OnceFunc(func() { panic("the store is down") })
		recoverer(func(http.ResponseWriter, *http.Request) { connect() })(nil, nil)
		connect()
	})
	route("abort", func() { panic(http.ErrAbortHandler) })
	route("explicit", func() { panic("the store is down") })
	route("fmt", func() { log.Print(fmt.Sprint(missing)) })
	route("template", func() { template.Must(template.New("").Parse("{{.Total}}")).Execute(io.Discard, missing) })
	route("helper", func() { closeAgain(nil) })
	route("parser", func() { library.Parse(nil) })
	route("logger", func() { library.Describe(missing) })
	return mux
}

func main() {
	log.SetOutput(io.Discard)
	listener, _ := net.Listen("tcp", ":80")
	go http.Serve(listener, routes())
	if response, err := http.Get("http://localhost/" + os.Args[1]); err == nil {
		fmt.Println(response.StatusCode)
	} else {
		fmt.Println("aborted")
	}
	select {}
}
