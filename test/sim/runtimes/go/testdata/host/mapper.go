package main

import (
	"os"
	"syscall"
	"unsafe"
)

// mapper is like ticker, but it stores through a mapping.
func mapper() {
	file := must(os.OpenFile("data", os.O_RDWR|os.O_CREATE, 0o644))
	must(0, file.Truncate(4096))
	mapped := must(syscall.Mmap(int(file.Fd()), 0, 4096, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED))
	file.Close()
	tick(func() {
		mapped[0]++
		go func() { syscall.Syscall(syscall.SYS_MSYNC, uintptr(unsafe.Pointer(&mapped[0])), 4096, syscall.MS_SYNC) }()
	})
}
