// A worker that gives up if its store is down. Its arguments say how, and what handles a panic.
package main

import (
	"fmt"
	"log"
	"net"
	"os"
	"time"
)

func call() {
	connection, err := net.Dial("tcp", "store:7")
	if err != nil && os.Args[1] == "fatal" {
		log.Fatal(err)
	}
	if err != nil && os.Args[1] != "nil" {
		panic(err)
	}
	connection.Write([]byte("ping"))
	connection.Read(make([]byte, 4))
	connection.Close()
}

func work() {
	for call(); ; call() {
		time.Sleep(400 * time.Millisecond)
	}
}

func guarded() (err error) {
	defer func() { err = fmt.Errorf("failed: %v", recover()) }()
	work()
	return nil
}

func main() {
	switch os.Args[2] {
	case "goroutine":
		go work()
		select {}
	case "error":
		log.Fatal(guarded())
	case "retry":
		for range time.Tick(time.Second) {
			log.Print(guarded())
		}
	case "silent":
		defer func() { recover(); os.Exit(1) }()
	case "log":
		defer func() { log.Print(recover()) }()
	}
	work()
}
