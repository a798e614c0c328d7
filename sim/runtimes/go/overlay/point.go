// Added to the packages sync and time, which have preemption points.

package sync

import _ "unsafe" // for go:linkname

//go:linkname simPoint runtime.simPoint
func simPoint()
