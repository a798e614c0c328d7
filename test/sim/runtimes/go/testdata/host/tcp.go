package main

import (
	"context"
	"errors"
	"io"
	"net"
	"syscall"
	"time"
)

const tcpUserTimeout = 18

// setting returns the Control function that sets one socket option.
func setting(level, option, value int) func(string, string, syscall.RawConn) error {
	return func(_, _ string, raw syscall.RawConn) (failure error) {
		raw.Control(func(fd uintptr) { failure = syscall.SetsockoptInt(int(fd), level, option, value) })
		return failure
	}
}

func connectedPair(config net.ListenConfig, dialer net.Dialer) (client, server *net.TCPConn) {
	listener := must(config.Listen(context.Background(), "tcp", "127.0.0.1:0"))
	defer listener.Close()
	client = must(dialer.Dial("tcp", listener.Addr().String())).(*net.TCPConn)
	return client, must(listener.Accept()).(*net.TCPConn)
}

func errnoIn(err error) (errno syscall.Errno) {
	errors.As(err, &errno)
	return errno
}

// tcpOptions shows the effect of each option.
func tcpOptions() {
	client, server := connectedPair(net.ListenConfig{}, net.Dialer{Control: setting(syscall.IPPROTO_TCP, tcpUserTimeout, 300)})
	client.SetWriteDeadline(time.Now().Add(20 * time.Second))
	written, err := client.Write(make([]byte, 16<<20))
	show("user timeout", errnoIn(err) == syscall.ETIMEDOUT)
	count, err := io.Copy(io.Discard, server)
	show("its peer", int(count) < written, errnoIn(err) == syscall.ECONNRESET)

	for _, linger := range []int{-1, 0} {
		client, server = connectedPair(net.ListenConfig{}, net.Dialer{})
		client.SetLinger(linger)
		must(client.Write(make([]byte, 600_000)))
		client.Close()
		count, err = io.Copy(io.Discard, server)
		show("linger", linger, count == 600_000, errnoIn(err) == syscall.ECONNRESET)
	}

	client, server = connectedPair(
		net.ListenConfig{Control: setting(syscall.SOL_SOCKET, syscall.SO_RCVBUF, 4096)},
		net.Dialer{Control: setting(syscall.SOL_SOCKET, syscall.SO_SNDBUF, 4096)})
	client.SetWriteDeadline(time.Now().Add(100 * time.Millisecond))
	written, _ = client.Write(make([]byte, 600_000))
	show("small buffers", written < 50_000)
	must(server.SyscallConn()).Control(func(fd uintptr) {
		show("inherited", must(syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF)))
		for _, option := range []int{syscall.TCP_KEEPIDLE, syscall.TCP_KEEPCNT, syscall.TCP_SYNCNT, tcpUserTimeout} {
			show("invalid", option, syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, option, -1))
		}
	})
}

// ignoredOptions sets two options that are not simulated, and two that cannot change an outcome.
func ignoredOptions() {
	client, _ := connectedPair(
		net.ListenConfig{Control: setting(syscall.IPPROTO_TCP, syscall.TCP_DEFER_ACCEPT, 1)},
		net.Dialer{Control: setting(syscall.IPPROTO_TCP, syscall.TCP_QUICKACK, 1)})
	show(client.SetLinger(5), client.SetNoDelay(false))
}
