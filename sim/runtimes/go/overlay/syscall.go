// Added to package syscall: the calls of Linux that servers need and WASI lacks.

package syscall

import "unsafe"

const (
	LOCK_SH = 1
	LOCK_EX = 2
	LOCK_NB = 4
	LOCK_UN = 8

	PROT_NONE  = 0
	PROT_READ  = 1
	PROT_WRITE = 2

	MAP_SHARED    = 1
	MAP_PRIVATE   = 2
	MAP_ANON      = 0x20
	MAP_ANONYMOUS = MAP_ANON
	MAP_POPULATE  = 0x8000

	MADV_NORMAL     = 0
	MADV_RANDOM     = 1
	MADV_SEQUENTIAL = 2
	MADV_WILLNEED   = 3
	SYS_MADVISE     = 28

	SOL_SOCKET   = 1
	SO_REUSEADDR = 2
	SO_SNDBUF    = 7
	SO_RCVBUF    = 8
	SO_KEEPALIVE = 9
	SO_LINGER    = 13

	TCP_NODELAY   = 1
	TCP_KEEPIDLE  = 4
	TCP_KEEPINTVL = 5
	TCP_KEEPCNT   = 6

	EWOULDBLOCK = EAGAIN
)

// simPending is the result of a call that blocks its goroutine.
const simPending Errno = 0xffff

func simAwait() uint32
func simReserve(uintptr) unsafe.Pointer

//go:linkname simPoint runtime.simPoint
func simPoint()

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

//go:wasmimport detcd raw_syscall
func simRawSyscall(number uint32) Errno

//go:wasmimport detcd pid
func simPid() int32

//go:wasmimport detcd kill
func simKill(pid, signal int32) Errno

//go:wasmimport detcd hostname
//go:noescape
func simHostname(into *byte, length int32) int32

// simCreateMode sets the permissions of what the next call creates.
//
//go:wasmimport detcd create_mode
func simCreateMode(mode uint32)

// simChmod changes the descriptor itself if the path is empty.
//
//go:wasmimport detcd chmod
func simChmod(fd int32, path string, mode uint32) Errno

//go:wasmimport detcd flock
func simFlock(fd, how int32) Errno

//go:wasmimport detcd set_socket_option
func simSetSocketOption(fd, level, option, value int32) Errno

// simMmapNeeds returns how many bytes the next mapping needs, or 0 if the simulator can reuse memory.
//
//go:wasmimport detcd mmap_needs
func simMmapNeeds(length float64) uint32

// simMmap is given the address of the reserved bytes, and replaces it with that of the mapping.
//
//go:wasmimport detcd mmap
//go:noescape
func simMmap(fd int32, offset, length float64, protection, flags int32, address *uint32) Errno

//go:wasmimport detcd munmap
func simMunmap(address unsafe.Pointer) Errno

func simHost() string {
	var name [256]byte
	return string(name[:simHostname(&name[0], int32(len(name)))])
}

func simChmodPath(path string, mode uint32) error {
	if path == "" {
		return ENOENT
	}
	fd, start, length := preparePath(path)
	return errnoErr(simChmod(fd, unsafe.String(start, length), mode))
}

func Flock(fd, how int) error   { return errnoErr(simFlock(int32(fd), int32(how))) }
func Fdatasync(fd int) error    { return Fsync(fd) }
func Madvise([]byte, int) error { return nil }
func Mlock([]byte) error        { return nil }
func Munlock([]byte) error      { return nil }
func UnixRights(...int) []byte  { return nil }

func Mmap(fd int, offset int64, length, protection, flags int) ([]byte, error) {
	var address uint32
	if bytes := simMmapNeeds(float64(length)); bytes > 0 {
		if address = uint32(uintptr(simReserve(uintptr(bytes)))); address == 0 {
			return nil, ENOMEM
		}
	}
	errno := simMmap(int32(fd), float64(offset), float64(length), int32(protection), int32(flags), &address)
	if err := errnoErr(errno); err != nil {
		return nil, err
	}
	return unsafe.Slice((*byte)(unsafe.Pointer(uintptr(address))), length), nil
}

func Munmap(mapping []byte) error {
	return errnoErr(simMunmap(unsafe.Pointer(unsafe.SliceData(mapping))))
}

// simErrorTexts has the messages of Linux where WASI's differ in more than case. Programs search errors for them.
var simErrorTexts = [...]string{
	EADDRNOTAVAIL: "cannot assign requested address",
	EAGAIN:        "resource temporarily unavailable",
	EBADF:         "bad file descriptor",
	EHOSTUNREACH:  "no route to host",
	EIO:           "input/output error",
	ELOOP:         "too many levels of symbolic links",
	ENOMEM:        "cannot allocate memory",
	ENOSYS:        "function not implemented",
	ENOTCONN:      "transport endpoint is not connected",
	ENOTSUP:       "operation not supported",
	EBADFD:        "",
}

func simErrorText(errno Errno) string {
	if int(errno) >= len(simErrorTexts) || errorstr[errno] == "" {
		return ""
	}
	if text := simErrorTexts[errno]; text != "" {
		return text
	}
	return string(rune(errorstr[errno][0]|0x20)) + errorstr[errno][1:]
}
