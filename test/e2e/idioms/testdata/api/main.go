// A service in front of a store. BUG selects the program, and FIXED its correct twin. ../api.mjs is the same in Node.
package main

import (
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const interval = 400 * time.Millisecond

var (
	fixed  = os.Getenv("FIXED") != ""
	client = http.Client{Timeout: 200 * time.Millisecond}
)

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func callStore() error {
	response, err := client.Get("http://store/")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	return err
}

func serve(getItems func() error) *http.Server {
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/health" && getItems != nil {
			if err := getItems(); err != nil {
				http.Error(w, err.Error(), http.StatusServiceUnavailable)
				return
			}
		}
		io.WriteString(w, "ok")
	})}
	listener, err := net.Listen("tcp", ":80")
	must(err)
	go server.Serve(listener)
	return server
}

var programs = map[string]func(){
	"breaker": func() {
		var isOpen atomic.Bool
		serve(func() error {
			if isOpen.Load() {
				return errors.New("the breaker is open")
			}
			err := callStore()
			if err != nil {
				isOpen.Store(true)
				if fixed {
					time.AfterFunc(1500*time.Millisecond, func() { isOpen.Store(false) })
				}
			}
			return err
		})
	},

	"slot": func() {
		slots := make(chan bool, 2)
		serve(func() error {
			select {
			case slots <- true:
			default:
				return errors.New("the pool is exhausted")
			}
			err := callStore()
			if err == nil || fixed {
				<-slots
			}
			return err
		})
	},

	"lock": func() {
		var lock sync.Mutex
		serve(func() error {
			lock.Lock()
			err := callStore()
			if err == nil || fixed {
				lock.Unlock()
			}
			return err
		})
	},

	"cachedError": func() {
		var lock sync.Mutex
		var err error
		serve(func() error {
			lock.Lock()
			defer lock.Unlock()
			if err == nil || fixed {
				err = callStore()
			}
			return err
		})
	},

	"reconnect": func() {
		var isConnected atomic.Bool
		serve(func() error {
			if !isConnected.Load() {
				return errors.New("not connected")
			}
			return nil
		})
		for again := true; again; again = fixed {
			if connection, err := net.Dial("tcp", "store:80"); err != nil {
				log.Print(err)
			} else {
				isConnected.Store(true)
				io.Copy(io.Discard, connection)
				isConnected.Store(false)
				connection.Close()
			}
			time.Sleep(300 * time.Millisecond)
		}
	},

	"refresh": func() {
		var refreshedMs atomic.Int64
		refreshedMs.Store(time.Now().UnixMilli())
		serve(func() error {
			if time.Now().UnixMilli()-refreshedMs.Load() > 1000 {
				return errors.New("the cache is stale")
			}
			return nil
		})
		for ; ; time.Sleep(interval) {
			if callStore() == nil {
				refreshedMs.Store(time.Now().UnixMilli())
			} else if !fixed {
				return
			}
		}
	},

	"errorPath": func() {
		serve(nil)
		for ; ; time.Sleep(interval) {
			if response, err := client.Get("http://store/"); err == nil {
				response.Body.Close()
			} else if fixed {
				log.Print("will retry: ", err)
			} else {
				log.Print("will retry: ", response.Status)
			}
		}
	},

	"sigterm": func() {
		var app struct{ server *http.Server }
		if server := serve(nil); fixed {
			app.server = server
		}
		signals := make(chan os.Signal, 1)
		signal.Notify(signals, syscall.SIGTERM)
		<-signals
		app.server.Close()
		os.Exit(0)
	},

	"stateFile": func() {
		if state, err := os.ReadFile("state"); err == nil && string(state) != "begin end" {
			must(os.Remove("state"))
			panic(errors.New("the state file is corrupt"))
		}
		serve(nil)
		path := "state"
		if fixed {
			path = "state.new"
		}
		for {
			file, err := os.Create(path)
			must(err)
			file.WriteString("begin")
			time.Sleep(interval)
			file.WriteString(" end")
			must(file.Close())
			if fixed {
				must(os.Rename(path, "state"))
			}
		}
	},

	"pidFile": func() {
		if _, err := os.Stat("pid"); err == nil && !fixed {
			log.Fatal("another instance is running")
		}
		must(os.WriteFile("pid", []byte(strconv.Itoa(os.Getpid())), 0o644))
		serve(nil)
	},

	"leader": func() {
		must(callStore())
		serve(nil)
		for callStore() == nil {
			time.Sleep(interval)
		}
		log.Print("the lease is lost")
		if fixed {
			os.Exit(1)
		}
		os.Exit(0)
	},
}

func main() {
	if os.Getenv("CATCH_ALL") != "" {
		defer func() {
			if cause := recover(); cause != nil {
				log.Fatal(cause)
			}
		}()
	}
	programs[os.Getenv("BUG")]()
	select {}
}
