// A worker that gives up if its store is down. Its argument says how and when.
package main

import (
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
	if err != nil {
		panic(err)
	}
	connection.Write([]byte("ping"))
	connection.Read(make([]byte, 4))
	connection.Close()
}

func main() {
	call()
	for range time.Tick(400 * time.Millisecond) {
		if os.Args[1] == "later" {
			call()
		}
	}
}
