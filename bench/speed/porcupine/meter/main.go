// Runs a command within limits on Linux: meter -seconds N -megabytes N COMMAND...
// It prints the command's stdout and its use of time and memory as JSON.
//
// Node cannot do this itself: it does not report a child's usage, and a child inherits the peak memory of its
// parent, which must therefore be small.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"time"
)

// residentBytes returns 0 once the process has ended.
func residentBytes(pid int) int {
	var totalPages, residentPages int
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	fmt.Sscan(string(text), &totalPages, &residentPages)
	return residentPages * os.Getpagesize()
}

// enforce kills the process at a limit, and returns the name of that limit, or nil if it ended before.
func enforce(process *os.Process, seconds float64, megabytes int, ended <-chan struct{}) any {
	deadline := time.After(time.Duration(seconds * float64(time.Second)))
	polls := time.NewTicker(20 * time.Millisecond)
	defer polls.Stop()
	for {
		select {
		case <-ended:
			return nil
		case <-deadline:
			process.Kill()
			return "time"
		case <-polls.C:
			if residentBytes(process.Pid) > megabytes<<20 {
				process.Kill()
				return "memory"
			}
		}
	}
}

func main() {
	log.SetFlags(0)
	seconds := flag.Float64("seconds", 0, "the limit of wall time")
	megabytes := flag.Int("megabytes", 0, "the limit of resident memory")
	flag.Parse()
	var stdout strings.Builder
	command := exec.Command(flag.Arg(0), flag.Args()[1:]...)
	command.Stdout, command.Stderr = &stdout, os.Stderr
	// The command must not outlive its limits. Linux sends this signal when the thread that started it ends.
	runtime.LockOSThread()
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	start := time.Now()
	if err := command.Start(); err != nil {
		log.Fatal(err)
	}
	ended, exceeded := make(chan struct{}), make(chan any)
	go func() { exceeded <- enforce(command.Process, *seconds, *megabytes, ended) }()
	command.Wait()
	wall := time.Since(start)
	close(ended)
	state := command.ProcessState
	report := map[string]any{
		"stdout":        stdout.String(),
		"exceeded":      <-exceeded,
		"wallSeconds":   wall.Seconds(),
		"cpuSeconds":    (state.UserTime() + state.SystemTime()).Seconds(),
		"peakMegabytes": float64(state.SysUsage().(*syscall.Rusage).Maxrss) / 1024,
	}
	if err := json.NewEncoder(os.Stdout).Encode(report); err != nil {
		log.Fatal(err)
	}
}
