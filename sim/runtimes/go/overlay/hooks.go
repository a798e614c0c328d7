// Added to each package outside the runtime that calls the functions of points.go or clock.go.

package sync

import _ "unsafe" // for go:linkname

//go:linkname simPoint runtime.simPoint
func simPoint()

//go:linkname simAtomicPoint runtime.simAtomicPoint
func simAtomicPoint(pc uintptr)

//go:linkname simBeginFree runtime.simBeginFree
func simBeginFree()

//go:linkname simBeginLog runtime.simBeginLog
func simBeginLog()

//go:linkname simEndFree runtime.simEndFree
func simEndFree()

//go:linkname simBeginNow runtime.simBeginNow
func simBeginNow(pc uintptr)

//go:linkname simNextReading runtime.simNextReading
func simNextReading() int64

//go:linkname simMapOrder runtime.simMapOrder
func simMapOrder() uint64
