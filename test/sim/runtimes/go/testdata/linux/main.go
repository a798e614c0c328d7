// Linux runs the experiment that its first argument names on the system calls of Linux, in its working directory.
// It prints one line for each observation.
package main

import (
	"fmt"
	"os"
)

var experiments = map[string]func(){
	"calls":    calls,
	"mappings": mappings,
	"unknown":  unknown,
	"pages":    pages,
	"replaced": replaced,
	"direct":   direct,
	"ranges":   ranges,
	"listing":  listing,
	"share":    share,
	"append":   appendForever,
}

func main() {
	experiments[os.Args[1]]()
}

func show(values ...any) { fmt.Println(values...) }

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func open(name string, flags int) (*os.File, int) {
	file := must(os.OpenFile(name, flags, 0o644))
	opened = append(opened, file)
	return file, int(file.Fd())
}

// opened keeps the garbage collector from closing files.
var opened []*os.File
