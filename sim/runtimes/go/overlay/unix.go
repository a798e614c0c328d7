// Added to golang.org/x/sys/unix, which is empty on wasip1.

package unix

import "syscall"

type (
	Errno  = syscall.Errno
	Signal = syscall.Signal
)

const (
	LOCK_SH = syscall.LOCK_SH
	LOCK_EX = syscall.LOCK_EX
	LOCK_NB = syscall.LOCK_NB
	LOCK_UN = syscall.LOCK_UN

	PROT_READ       = syscall.PROT_READ
	PROT_WRITE      = syscall.PROT_WRITE
	MAP_SHARED      = syscall.MAP_SHARED
	MAP_PRIVATE     = syscall.MAP_PRIVATE
	MAP_ANON        = syscall.MAP_ANON
	MAP_POPULATE    = syscall.MAP_POPULATE
	MADV_NORMAL     = syscall.MADV_NORMAL
	MADV_RANDOM     = syscall.MADV_RANDOM
	MADV_SEQUENTIAL = syscall.MADV_SEQUENTIAL
	MADV_WILLNEED   = syscall.MADV_WILLNEED

	SOL_SOCKET       = syscall.SOL_SOCKET
	SO_REUSEADDR     = syscall.SO_REUSEADDR
	SO_REUSEPORT     = 15
	SO_KEEPALIVE     = syscall.SO_KEEPALIVE
	IPPROTO_TCP      = syscall.IPPROTO_TCP
	TCP_NODELAY      = syscall.TCP_NODELAY
	TCP_KEEPIDLE     = syscall.TCP_KEEPIDLE
	TCP_KEEPINTVL    = syscall.TCP_KEEPINTVL
	TCP_KEEPCNT      = syscall.TCP_KEEPCNT
	TCP_USER_TIMEOUT = 18

	EAGAIN      = syscall.EAGAIN
	EEXIST      = syscall.EEXIST
	EINTR       = syscall.EINTR
	EINVAL      = syscall.EINVAL
	ENOENT      = syscall.ENOENT
	ENOSPC      = syscall.ENOSPC
	ENOSYS      = syscall.ENOSYS
	EWOULDBLOCK = syscall.EWOULDBLOCK

	SIGHUP  = syscall.SIGHUP
	SIGINT  = syscall.SIGINT
	SIGTERM = syscall.SIGTERM
)

var (
	Fdatasync     = syscall.Fdatasync
	Flock         = syscall.Flock
	Fsync         = syscall.Fsync
	Ftruncate     = syscall.Ftruncate
	Getpid        = syscall.Getpid
	Madvise       = syscall.Madvise
	Mlock         = syscall.Mlock
	Mmap          = syscall.Mmap
	Munlock       = syscall.Munlock
	Munmap        = syscall.Munmap
	SetsockoptInt = syscall.SetsockoptInt
)

func Getpagesize() int { return 4096 }
