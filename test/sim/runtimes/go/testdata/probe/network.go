package main

import (
	"io"
	"net"
	"os"
	"time"
)

func echo() {
	listener := must(net.Listen("tcp", ":7"))
	for {
		connection := must(listener.Accept())
		go func() {
			io.Copy(connection, connection)
			connection.Close()
		}()
	}
}

// dial calls the echo server once a second.
func dial() {
	for range time.Tick(time.Second) {
		connection, err := net.DialTimeout("tcp", os.Args[2], 500*time.Millisecond)
		if err != nil {
			report("dial", "result", err)
			continue
		}
		connection.SetDeadline(time.Now().Add(300 * time.Millisecond))
		connection.Write([]byte("ping"))
		connection.(*net.TCPConn).CloseWrite()
		response, _ := io.ReadAll(connection)
		report("dial", "result", string(response)+" from "+connection.RemoteAddr().String())
		connection.Close()
	}
}

// wildcard calls its own listeners by the addresses that they listen on.
func wildcard() {
	for _, network := range []string{"tcp", "tcp4"} {
		listener := must(net.Listen(network, ":7"))
		for _, address := range []string{listener.Addr().String(), ":7", "0.0.0.0:7", "[::]:7"} {
			must(net.Dial("tcp", address)).Close()
		}
		listener.Close()
	}
}

// exhaust calls its own listener until it has no descriptor left, and then frees one.
func exhaust() {
	listener := must(net.Listen("tcp", ":7"))
	var last net.Conn
	for {
		connection, err := net.Dial("tcp", "127.0.0.1:7")
		if err != nil {
			report("exhaust", "result", err)
			break
		}
		last = connection
	}
	_, err := os.Open("/")
	report("exhaust", "result", err)
	_, err = listener.Accept()
	report("exhaust", "result", err)
	last.Close()
	_, err = listener.Accept()
	report("exhaust", "result", err)
}

// flood sends more than the buffers hold.
func flood() {
	time.Sleep(100 * time.Millisecond)
	connection := must(net.Dial("tcp", os.Args[2]))
	go func() {
		must(connection.Write(make([]byte, 3<<20)))
		connection.(*net.TCPConn).CloseWrite()
	}()
	report("flood", "bytes", must(io.Copy(io.Discard, connection)))
}
