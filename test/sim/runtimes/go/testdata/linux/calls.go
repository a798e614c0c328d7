package main

import (
	"errors"
	"net"
	"os"
	"runtime"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

func calls() {
	show("numbers", runtime.GOOS, int(syscall.ENOENT), int(unix.EAGAIN), int(syscall.SIGCHLD), syscall.ENOTSUP, unix.Getpagesize())
	status()
	flags()
	older()
	descriptions()
	locks()
	limits()
	sockets()
}

func status() {
	unix.Umask(0o027)
	file, fd := open("file", os.O_RDWR|os.O_CREATE)
	show("allocate", unix.Fallocate(fd, 0, 0, 8192), unix.Fallocate(fd, unix.FALLOC_FL_KEEP_SIZE, 0, 1<<20), unix.Fallocate(fd, 0, 0, 0))
	show(unix.Pwritev(fd, [][]byte{[]byte("ab"), []byte("cd")}, 1))
	parts := [][]byte{make([]byte, 2), make([]byte, 3)}
	show("vectors", must(unix.Readv(fd, parts)), parts)
	show("sync", unix.Fadvise(fd, 0, 0, unix.FADV_RANDOM), unix.Fdatasync(fd), unix.Fdatasync(999))
	check(os.Link("file", "link"))
	check(os.Chtimes("file", time.Time{}, time.Unix(1000, 5)))
	stat := must(file.Stat()).Sys().(*syscall.Stat_t)
	show("stat", stat.Size, stat.Nlink, stat.Mode == syscall.S_IFREG|0o640, stat.Mtim, int(stat.Uid) == os.Getuid())
	var space unix.Statfs_t
	show("space", unix.Statfs(".", &space), space.Bavail > 0, unix.Statfs("missing", &space))
	_, err := unix.IoctlGetTermios(fd, unix.TCGETS)
	show("terminal", err)
	other := must(unix.Dup(fd))
	show("dup", must(unix.Seek(other, 0, 1)), unix.Close(other), must(file.Seek(0, 1)))
	show("flags", must(unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0))&unix.O_ACCMODE, unix.Access("file", unix.W_OK))
	check(os.Mkdir("folder", 0o755))
	check(os.Chdir("folder"))
	root := must(os.OpenRoot(".."))
	show("root", root.Rename("link", "folder/moved"), root.Chmod("file", 0o600), must(os.ReadDir(".")))
	show("error", errors.Is(unix.Unlink("missing"), os.ErrNotExist), unix.Chdir("moved"), unix.Chdir(".."))
}

// older makes a call of amd64 that package unix has no function for. Elsewhere, fstatat stands in for it.
func older() {
	var stat unix.Stat_t
	if runtime.GOARCH == "amd64" || runtime.GOARCH == "wasm" {
		const lstat = 6
		unix.Syscall(lstat, uintptr(unsafe.Pointer(must(unix.BytePtrFromString("file")))), uintptr(unsafe.Pointer(&stat)), 0)
	} else {
		unix.Lstat("file", &stat)
	}
	show("older", stat.Size)
}

func descriptions() {
	check(os.Mkdir("before", 0o755))
	check(os.WriteFile("before/name", []byte("old"), 0o644))
	root := must(os.OpenRoot("before"))
	check(os.Rename("before", "after"))
	file, fd := open("after/name", os.O_RDWR)
	must(unix.FcntlInt(uintptr(fd), unix.F_SETFL, unix.O_APPEND))
	must(file.WriteString("er"))
	must(unix.FcntlInt(uintptr(fd), unix.F_SETFL, 0))
	must(unix.Pwrite(fd, []byte("O"), 0))
	show("renamed", string(must(root.ReadFile("name"))))
	_, whence := unix.Seek(fd, 0, 9)
	_, offset := unix.Preadv(fd, [][]byte{{0}}, -5)
	show("invalid", whence, offset)
}

func locks() {
	_, first := open("file", os.O_RDWR)
	_, second := open("file", os.O_RDWR)
	lock := func(fd, command int, start int64) error {
		return unix.FcntlFlock(uintptr(fd), command, &unix.Flock_t{Type: unix.F_WRLCK, Start: start, Len: 10})
	}
	show("process locks", lock(first, unix.F_SETLK, 100), lock(second, unix.F_SETLK, 100))
	show("description locks", lock(first, unix.F_OFD_SETLK, 0), lock(second, unix.F_OFD_SETLK, 5), lock(second, unix.F_OFD_SETLK, 10))
	found := unix.Flock_t{Type: unix.F_RDLCK, Len: 1}
	show("conflict", unix.FcntlFlock(uintptr(second), unix.F_OFD_GETLK, &found), found)
	time.AfterFunc(20*time.Millisecond, func() { unix.Close(first) })
	show("waited", lock(second, unix.F_OFD_SETLKW, 0))
}

func limits() {
	var limit unix.Rlimit
	check(unix.Getrlimit(unix.RLIMIT_NOFILE, &limit))
	show("lowered", unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 3, Max: limit.Max}))
	_, err := os.Open("file")
	show("limit", err, unix.Setrlimit(unix.RLIMIT_NOFILE, &limit))
	var name unix.Utsname
	show("name", unix.Uname(&name), unix.ByteSliceToString(name.Sysname[:]), unix.Getpid() == os.Getpid())
}

func sockets() {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	client := must(net.Dial("tcp", listener.Addr().String())).(*net.TCPConn)
	server := must(listener.Accept())
	must(client.SyscallConn()).Control(func(descriptor uintptr) {
		fd, bytes := int(descriptor), make([]byte, 2)
		check(unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, 5000))
		show("options", must(unix.GetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT)), must(unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ERROR)))
		_, _, err := syscall.Recvfrom(fd, bytes, syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
		show("idle", err)
		server.Write([]byte("hi"))
		time.Sleep(100 * time.Millisecond)
		count, _, err := syscall.Recvfrom(fd, bytes, syscall.MSG_PEEK)
		show("peeked", count, err, must(syscall.Read(fd, bytes)), string(bytes))
	})
}

func unknown() {
	must(unix.EpollCreate1(0)) // the unknown call
}
