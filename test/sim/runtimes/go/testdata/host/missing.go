package main

import (
	"log"
	"log/syslog"
	"os"
	"os/exec"
	"sync/atomic"
	"time"
)

var features = map[string]func() error{
	"syslog": func() error { _, err := syslog.New(syslog.LOG_INFO, ""); return err },
	"path":   func() error { return exec.Command("git").Run() },
	"exec":   func() error { _, err := exec.Command("/sbin/ip").Output(); return err },
	"proc":   func() error { _, err := os.ReadFile("/proc/meminfo"); return err },
	"dup":    func() error { _, err := listen("udp", ":0").File(); return err },
}

func init() {
	if os.Getenv("PROBE") != "" {
		features[os.Getenv("PROBE")]()
	}
}

// missing uses a feature that is not simulated, and then reacts as its last argument says.
func missing() {
	var err error
	if use := features[os.Args[2]]; use != nil {
		err = use()
	}
	switch os.Args[3] {
	case "tolerate":
		show(err)
	case "exit":
		os.Exit(1)
	case "bug":
		log.Print(err)
		time.Sleep(10 * time.Millisecond)
		panic("a bug")
	case "own-words":
		panic("storage: Compact function not " + "implemented")
	case "system-file":
		must(os.ReadFile("/etc/resolv.conf"))
	case "cgo":
		log.Fatal("this driver requires cgo")
	}
}

// poll waits for a flag in many goroutines, with sleeps and timers that are over at once.
func poll() {
	for _, pause := range []time.Duration{0, time.Nanosecond, time.Microsecond} {
		var isDue atomic.Bool
		time.AfterFunc(3*time.Millisecond, func() { isDue.Store(true) })
		wait := func() {
			for !isDue.Load() {
				time.Sleep(pause)
			}
		}
		for range min(500, int(pause)) {
			go wait()
		}
		wait()
	}
	done := make(chan bool, 1)
	var isDue atomic.Bool
	time.AfterFunc(3*time.Millisecond, func() { isDue.Store(true) })
	var check func()
	check = func() {
		if isDue.Load() {
			done <- true
		} else {
			time.AfterFunc(time.Nanosecond, check)
		}
	}
	check()
	show(<-done)
}
