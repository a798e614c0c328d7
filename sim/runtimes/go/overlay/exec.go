// Added to package os/exec. A program gets the errors of a container that has no other programs.

package exec

import (
	"os"
	"syscall"
)

func simReportChild() { syscall.SimUnsupported("child processes") }

func (c *Cmd) simRefuse() {
	if c.Err == nil && c.Path != "" {
		simReportChild()
		c.Err = &os.PathError{Op: "fork/exec", Path: c.Path, Err: syscall.ENOENT}
	}
}
