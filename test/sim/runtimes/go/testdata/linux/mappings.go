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
	_, err = unix.Mmap(fd, 0, page, writable, 0)
	show("flags", err, unix.Msync(second, unix.MS_SYNC|unix.MS_ASYNC), unix.Madvise(second[1:], unix.MADV_RANDOM))
	lastPage()
	distant()
	hole()
}

// lastPage stores beyond the end of a file, which must reach no later mapping.
func lastPage() {
	file, fd := open("short", os.O_RDWR|os.O_CREATE)
	check(file.Truncate(100))
	mapped := must(unix.Mmap(fd, 0, page, writable, unix.MAP_SHARED))
	mapped[200] = 7
	check(unix.Munmap(mapped))
	file, mapped = mapFile("next", page)
	show("last page", mapped[200], byteAt(file, 200))
}

func distant() {
	file, mapped := mapFile("distant", 8<<20)
	other := must(unix.Mmap(int(file.Fd()), 0, len(mapped), unix.PROT_READ, unix.MAP_SHARED))
	mapped[4<<20] = 1
	time.Sleep(time.Millisecond)
	show("distant", other[4<<20])
}

// hole reads the part of a large file that lies beyond the usual window.
func hole() {
	file, fd := open("sparse", os.O_RDWR|os.O_CREATE)
	check(file.Truncate(300 << 20))
	mapped := must(unix.Mmap(fd, 0, 300<<20, unix.PROT_READ, unix.MAP_SHARED))
	must(file.WriteAt([]byte{5}, 280<<20))
	show("hole", mapped[280<<20], mapped[290<<20])
}

// replaced syncs distant stores, and then replaces them without a sync. It shows what an earlier process has left.
func replaced() {
	const far = 70 << 20
	written, first := mapFile("written", 80<<20)
	truncated, second := mapFile("truncated", 80<<20)
	plain, _ := open("plain", os.O_RDWR|os.O_CREATE)
	show(first[far], second[far], must(plain.Stat()).Size())
	must(plain.WriteString("abc"))
	unix.Sync()
	first[far], second[far] = 1, 1
	check(unix.Msync(first, unix.MS_SYNC))
	check(unix.Msync(second, unix.MS_SYNC))
	must(written.WriteAt([]byte{2}, far))
	check(truncated.Truncate(page))
	time.Sleep(time.Hour)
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
