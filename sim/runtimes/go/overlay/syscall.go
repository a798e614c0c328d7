// Added to package syscall, which has the declarations of linux/amd64 (see ../linux_library.ts). Those in this file
// take precedence.

package syscall

import "unsafe"

const (
	// simPending is the result of a call that blocks its goroutine.
	simPending Errno = 0xffff
	// simNeedsMemory is the result of a call that must be repeated once the simulator has more memory for mappings.
	simNeedsMemory Errno = 0xfffe
)

func simAwait() uint32
func simReserve(uintptr) unsafe.Pointer

//go:linkname simPoint runtime.simPoint
func simPoint()

//go:linkname simIsFree runtime.simIsFree
func simIsFree() bool

// simFinish completes a call. The return from every call is a preemption point.
func simFinish(errno Errno) Errno {
	if errno == simPending {
		errno = Errno(simAwait())
	}
	simPoint()
	return errno
}

// SimError completes a call that another package of the standard library has made.
func SimError(errno Errno) error { return errnoErr(errno) }

// SimUnsupported reports a missing feature. The preemption point gives the simulator the caller's line.
func SimUnsupported(feature string) Errno { return simFinish(simUnsupported(feature)) }

//go:wasmimport detcd unsupported
func simUnsupported(feature string) Errno

// simSystemCall is given six arguments, and stores the result after them. A free call takes no time.
//
//go:wasmimport detcd system_call
//go:noescape
func simSystemCall(number uint32, frame *[7]uint64, isFree bool) Errno

// simAddMemory is given the address 0 if the process has no memory left.
//
//go:wasmimport detcd add_memory
func simAddMemory(address unsafe.Pointer, bytes uint32) Errno

//go:wasmimport detcd hostname
//go:noescape
func simHostname(into *byte, length int32) int32

//go:wasmimport detcd set_socket_option
func simSetSocketOption(fd, level, option, value int32) Errno

func simHost() string {
	var name [256]byte
	return string(name[:simHostname(&name[0], int32(len(name)))])
}

// Syscall6 makes all system calls of Linux. The directive moves what its arguments point to from the stack, which
// can move during the call, to the heap.
//
//go:uintptrescapes
//go:linkname Syscall6
func Syscall6(trap, a1, a2, a3, a4, a5, a6 uintptr) (r1, r2 uintptr, err Errno) {
	frame := [7]uint64{uint64(a1), uint64(a2), uint64(a3), uint64(a4), uint64(a5), uint64(a6)}
	err = simSystemCall(uint32(trap), &frame, simIsFree())
	if err == simNeedsMemory {
		if err = simAddMemory(simReserve(uintptr(frame[6])), uint32(frame[6])); err == 0 {
			err = simSystemCall(uint32(trap), &frame, simIsFree())
		}
	}
	if err = simFinish(err); err != 0 {
		return ^uintptr(0), 0, err
	}
	// On amd64 the second result is the register of the third argument. badger checks it after mremap.
	return uintptr(frame[6]), a3, 0
}

//go:uintptrescapes
//go:linkname Syscall
func Syscall(trap, a1, a2, a3 uintptr) (r1, r2 uintptr, err Errno) {
	return Syscall6(trap, a1, a2, a3, 0, 0, 0)
}

//go:uintptrescapes
//go:linkname RawSyscall
func RawSyscall(trap, a1, a2, a3 uintptr) (r1, r2 uintptr, err Errno) {
	return Syscall6(trap, a1, a2, a3, 0, 0, 0)
}

//go:uintptrescapes
//go:linkname RawSyscall6
func RawSyscall6(trap, a1, a2, a3, a4, a5, a6 uintptr) (r1, r2 uintptr, err Errno) {
	return Syscall6(trap, a1, a2, a3, a4, a5, a6)
}

func rawSyscallNoError(trap, a1, a2, a3 uintptr) (r1, r2 uintptr) {
	r1, r2, _ = Syscall6(trap, a1, a2, a3, 0, 0, 0)
	return r1, r2
}

// A process has one thread.
func runtime_doAllThreadsSyscall(trap, a1, a2, a3, a4, a5, a6 uintptr) (r1, r2, err uintptr) {
	r1, r2, errno := Syscall6(trap, a1, a2, a3, a4, a5, a6)
	return r1, r2, uintptr(errno)
}

func gettimeofday(now *Timeval) Errno {
	_, _, errno := Syscall(SYS_GETTIMEOFDAY, uintptr(unsafe.Pointer(now)), 0, 0)
	return errno
}

func forkExec(string, []string, *ProcAttr) (int, error) { return 0, SimUnsupported("child processes") }
