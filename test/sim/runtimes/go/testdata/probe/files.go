package main

import (
	"fmt"
	"os"
	"syscall"
	"time"
)

func files() {
	check(os.MkdirAll("/data/a/b", 0o700))
	check(os.WriteFile("/data/a/one", []byte("hello"), 0o640))
	file := must(os.OpenFile("/data/a/one", os.O_RDWR|os.O_APPEND, 0))
	must(file.WriteString(" world"))
	must(file.Seek(-5, 2))
	tail := make([]byte, 5)
	must(file.Read(tail))
	check(os.Rename("/data/a/one", "/data/a/two"))
	check(os.Symlink("two", "/data/a/link"))
	check(os.Chmod("/data/a/b", 0o750))
	for i := range 400 {
		check(os.WriteFile(fmt.Sprint("/data/a/b/", i), nil, 0o600))
	}
	_, err := os.Open("/data/a/one")
	report("files", "tail", string(tail), "entries", must(os.ReadDir("/data/a")), "many", len(must(os.ReadDir("/data/a/b"))),
		"mode", must(os.Stat("/data/a/link")).Mode(), "folderMode", must(os.Stat("/data/a/b")).Mode(), "error", err)
	check(os.RemoveAll("/data/a"))
	report("removed", "left", len(must(os.ReadDir("/data"))))
}

// journal syncs one line and not the next. Another goroutine ticks meanwhile.
func journal() {
	if kept, err := os.ReadFile("/data/journal"); err == nil {
		report("recovered", "contents", string(kept))
		return
	}
	ticks := 0
	go func() {
		for range time.Tick(10 * time.Millisecond) {
			ticks++
		}
	}()
	time.Sleep(500 * time.Millisecond)
	file := must(os.Create("/data/journal"))
	must(file.WriteString("synced"))
	before := ticks
	err := file.Sync()
	must(file.WriteString(" cached"))
	report("synced", "ticks", ticks-before, "error", err)
	select {}
}

func lock() {
	file := must(os.Create("/data/lock"))
	report("tried", "error", syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB))
	check(syscall.Flock(int(file.Fd()), syscall.LOCK_EX))
	report("locked")
	time.Sleep(time.Second)
	os.Exit(0)
}

func mapping() {
	file := must(os.Create("/data/mapped"))
	must(file.WriteString("before"))
	mapped := must(syscall.Mmap(int(file.Fd()), 0, 10<<30, syscall.PROT_READ, syscall.MAP_SHARED))
	first := string(mapped[:6])
	must(must(os.OpenFile("/data/mapped", os.O_WRONLY, 0)).WriteAt([]byte("after"), 100_000))
	later := string(mapped[100_000:100_005])
	check(file.Truncate(0))
	check(file.Truncate(10))
	report("mapping", "first", first, "later", later, "truncated", int(mapped[0]), "error", syscall.Munmap(mapped))
}

// mapped ends with data in a mapping.
func mapped() {
	file := must(os.Create("/data/mapped"))
	must(file.WriteAt([]byte("data"), 100_000))
	must(syscall.Mmap(int(file.Fd()), 0, 1<<20, syscall.PROT_READ, syscall.MAP_SHARED))
}

func overflow() {
	file := must(os.Create("/data/mapped"))
	must(syscall.Mmap(int(file.Fd()), 0, 10<<30, syscall.PROT_READ, syscall.MAP_SHARED))
	file.WriteAt([]byte("x"), 256<<20)
}
