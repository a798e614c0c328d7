package main

import (
	"os"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// flags shows the effects of flags that all filesystems share.
func flags() {
	_, fd := open("flags", os.O_RDWR|os.O_CREATE)
	path := must(unix.Open("flags", unix.O_PATH, 0))
	_, err := unix.Read(path, make([]byte, 1))
	show("path", err, unix.Fsync(path))
	check(os.Symlink("flags", "soft"))
	check(unix.Linkat(unix.AT_FDCWD, "soft", unix.AT_FDCWD, "hard", unix.AT_SYMLINK_FOLLOW))
	show("follow", must(os.Lstat("hard")).Mode().IsRegular())
	check(os.Symlink("missing", "dangling"))
	show("access", unix.Faccessat(unix.AT_FDCWD, "dangling", unix.F_OK, unix.AT_SYMLINK_NOFOLLOW))
	show("punch", unix.Fallocate(fd, unix.FALLOC_FL_PUNCH_HOLE, 0, page))
}

// direct writes with O_DIRECT: aligned, and then with an unaligned length, offset and address.
func direct() {
	_, fd := open("direct", os.O_RDWR|os.O_CREATE|unix.O_DIRECT)
	buffer := must(unix.Mmap(-1, 0, 2*page, writable, unix.MAP_PRIVATE|unix.MAP_ANON))
	write := func(bytes []byte, offset int64) error {
		_, err := unix.Pwrite(fd, bytes, offset)
		return err
	}
	show(write(buffer[:page], 0), write(buffer[:100], 0), write(buffer[:page], 100), write(buffer[1:page+1], 0))
	time.Sleep(time.Hour)
}

// ranges shows what an earlier process has left. It then writes to three pages, and syncs only the last two.
func ranges() {
	file, mapped := mapFile("file", 3*page)
	show(mapped[0], mapped[page], mapped[2*page])
	must(file.WriteAt([]byte{1}, 0))
	mapped[page] = 1
	check(unix.Msync(mapped[page:2*page], unix.MS_SYNC))
	synchronous, _ := open("file", os.O_RDWR|unix.O_DSYNC)
	must(synchronous.WriteAt([]byte{1}, 2*page))
	time.Sleep(time.Hour)
}

// listing shows whether a directory of files that were created in descending order is listed in ascending order.
func listing() {
	check(os.Mkdir("logs", 0o755))
	for i := 30; i > 10; i-- {
		check(os.WriteFile("logs/"+strconv.Itoa(i), nil, 0o644))
	}
	directory, _ := open("logs", os.O_RDONLY)
	names := must(directory.Readdirnames(0))
	show(len(names), slices.IsSorted(names))
	time.Sleep(time.Hour)
}
