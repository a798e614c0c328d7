package main

import (
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

const (
	writable = unix.PROT_READ | unix.PROT_WRITE
	page     = 4096
)

func mapFile(name string, size int) (*os.File, []byte) {
	file, fd := open(name, os.O_RDWR|os.O_CREATE)
	check(file.Truncate(int64(size)))
	return file, must(unix.Mmap(fd, 0, size, writable, unix.MAP_SHARED))
}

func byteAt(file *os.File, offset int) byte {
	var bytes [1]byte
	must(file.ReadAt(bytes[:], int64(offset)))
	return bytes[0]
}

func mappings() {
	const far = 20 << 20
	file, mapped := mapFile("file", 2*far)
	fd := int(file.Fd())
	mapped[0], mapped[2], mapped[far] = 1, 3, 9
	must(file.WriteAt([]byte{2}, 1))
	show("coherent", mapped[:3], byteAt(file, 0), byteAt(file, 2), byteAt(file, far))
	mapped[3] = 4
	second := must(unix.Mmap(fd, 0, page, unix.PROT_READ, unix.MAP_SHARED))
	private := must(unix.Mmap(fd, 0, page, writable, unix.MAP_PRIVATE))
	private[0], mapped[4] = 7, 5
	time.Sleep(time.Millisecond)
	show("others", second[:5], private[:4], byteAt(file, 0))
	mapped[far+1] = 9
	check(file.Truncate(2))
	check(file.Truncate(4 * far))
	show("truncated", mapped[:3], mapped[far+1])
	mapped[5] = 6
	mapped = must(unix.Mremap(mapped, 4*far, unix.MREMAP_MAYMOVE))
	mapped[3*far] = 8
	mapped = must(unix.Mremap(mapped, page, unix.MREMAP_MAYMOVE))
	mapped[6] = 7
	kept := mapped[5]
	show("remapped", kept, unix.Munmap(mapped), byteAt(file, 3*far), byteAt(file, 6))
	anonymous := must(unix.Mmap(-1, 0, 4*far, writable, unix.MAP_PRIVATE|unix.MAP_ANON))
	anonymous[1] = 1
	show("anonymous", anonymous[:7], anonymous[3*far], unix.Madvise(anonymous, unix.MADV_DONTNEED), anonymous[1])
	_, readOnly := open("file", os.O_RDONLY)
	_, err := unix.Mmap(readOnly, 0, page, writable, unix.MAP_SHARED)
	show("errors", err, unix.Msync(second[1:], unix.MS_SYNC))
}

// pages shows what an earlier process has left, and then stores to four places, of which it syncs three.
func pages() {
	const far = 100 << 20
	file, mapped := mapFile("file", 2<<30)
	unsynced := 0
	for _, each := range mapped[2*page : 10*page] {
		unsynced += int(each)
	}
	show(mapped[0], mapped[far], mapped[page], unsynced)
	mapped[0], mapped[far] = 1, 1
	check(file.Sync())
	for i := page; i < 10*page; i++ {
		mapped[i] = 1
	}
	check(unix.Msync(mapped[page:2*page], unix.MS_SYNC))
	check(unix.Msync(mapped[2*page:], unix.MS_ASYNC))
	time.Sleep(time.Hour)
}

// share stores to its own byte of a file, and shows the bytes of all processes.
func share() {
	_, mapped := mapFile("file", page)
	mapped[must(strconv.Atoi(os.Args[2]))] = 1
	time.Sleep(time.Second)
	show(mapped[:2])
}

func appendForever() {
	_, mapped := mapFile("file", 2<<30)
	for at := 0; ; at += 32 << 20 {
		mapped[max(0, at-1)] = 1
		check(unix.Msync(mapped[max(0, at-page):], unix.MS_SYNC))
	}
}
