// Host runs the experiment that its first argument names on the network, the names and the settings of its host.
// It prints one line for each observation.
package main

import (
	"fmt"
	"os"
)

var experiments = map[string]func(){
	"udp":       udp,
	"tcp":       tcpOptions,
	"ignored":   ignoredOptions,
	"settings":  settings,
	"names":     names,
	"records":   records,
	"resolver":  resolver,
	"machine":   machine,
	"multicast": multicast,
	"call":      call,
	"ticker":    ticker,
	"mapper":    mapper,
	"poll":      poll,
	"missing":   missing,
}

func main() {
	experiments[os.Args[1]]()
}

func show(values ...any) { fmt.Println(values...) }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
