package main

import (
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
	"time"
)

// reason returns an error without the addresses, whose ports differ from run to run.
func reason(err error) any {
	if failure, ok := errors.AsType[*net.OpError](err); ok {
		return failure.Op + " " + failure.Net + ": " + failure.Err.Error()
	}
	return err
}

func listen(network, address string) *net.UDPConn {
	return must(net.ListenPacket(network, address)).(*net.UDPConn)
}

func addressOf(socket net.Conn) *net.UDPAddr { return socket.LocalAddr().(*net.UDPAddr) }

// rawMessages bypasses package net, as golang.org/x/net does.
func rawMessages() {
	from, to := listen("udp4", "127.0.0.1:0"), listen("udp4", "127.0.0.1:0")
	must(from.SyscallConn()).Control(func(fd uintptr) {
		n, err := syscall.SendmsgN(int(fd), []byte("too long"), nil, &syscall.SockaddrInet4{Port: addressOf(to).Port, Addr: [4]byte{127, 0, 0, 1}}, 0)
		show("sendmsg", n, err)
	})
	must(to.SyscallConn()).Read(func(fd uintptr) bool {
		buffer := make([]byte, 3)
		n, _, flags, sender, err := syscall.Recvmsg(int(fd), buffer, nil, 0)
		if err == nil {
			address := sender.(*syscall.SockaddrInet4)
			show("recvmsg", string(buffer[:n]), flags, address.Addr, address.Port == addressOf(from).Port)
		}
		return err != syscall.EAGAIN
	})
}

// aliases uses several addresses of the loopback interface, as tests of clusters do.
func aliases() {
	first := listen("udp4", "127.0.0.2:0")
	second := listen("udp4", fmt.Sprint("127.0.0.3:", addressOf(first).Port))
	client := must(net.DialUDP("udp4", nil, addressOf(first)))
	must(second.WriteTo([]byte("second"), addressOf(client)))
	must(first.WriteTo([]byte("first"), addressOf(client)))
	buffer := make([]byte, 8)
	n, from, _ := client.ReadFromUDP(buffer)
	_, err := first.Write(buffer)
	show("aliases", string(buffer[:n]), from.IP, reason(err))
}

// udp gives the same output on any Linux host.
func udp() {
	defer rawMessages()
	defer aliases()
	buffer := make([]byte, 8)
	server := listen("udp", "127.0.0.1:0")
	client := must(net.DialUDP("udp", nil, addressOf(server)))
	show("addresses", addressOf(server).IP, addressOf(client).IP, client.RemoteAddr().String() == server.LocalAddr().String(), server.RemoteAddr())

	for _, text := range []string{"one", "", "more than fits", "last"} {
		must(client.Write([]byte(text)))
	}
	for range 2 {
		n, from, err := server.ReadFromUDP(buffer)
		show("read", string(buffer[:n]), from.String() == client.LocalAddr().String(), err)
	}
	n, _, flags, _, err := server.ReadMsgUDP(buffer, nil)
	show("truncated", string(buffer[:n]), flags, err)
	n, from, err := server.ReadFromUDPAddrPort(buffer)
	show("next", string(buffer[:n]), from.Addr(), err)

	stranger := listen("udp4", ":0")
	must(stranger.WriteTo([]byte("ignored"), addressOf(client)))
	must(server.WriteToUDPAddrPort([]byte("response"), from))
	show("connected", string(buffer[:must(client.Read(buffer))]), addressOf(stranger).IP)
	show(client.WriteMsgUDP([]byte("message"), nil, nil))
	show("message", string(buffer[:must(server.Read(buffer))]))

	_, err = client.WriteTo(buffer, addressOf(server))
	show("write to connected", reason(err))
	_, err = client.Write(make([]byte, 65_508))
	show("too long", reason(err))
	_, err = net.ListenPacket("udp", server.LocalAddr().String())
	show("in use", reason(err))
	_, err = net.ListenPacket("udp", "203.0.113.9:0")
	show("foreign", reason(err))

	server.SetReadDeadline(time.Now().Add(20 * time.Millisecond))
	_, _, err = server.ReadFrom(buffer)
	show("deadline", reason(err), os.IsTimeout(err))
	server.SetReadDeadline(time.Time{})
	time.AfterFunc(20*time.Millisecond, func() { server.Close() })
	_, _, err = server.ReadFrom(buffer)
	show("closed", reason(err))

	must(client.Write(buffer))
	_, err = client.Read(buffer)
	show("refused read", reason(err), errors.Is(err, syscall.ECONNREFUSED))
	for range 3 {
		_, err = client.Write(buffer)
		show("refused write", reason(err))
		time.Sleep(20 * time.Millisecond)
	}
	for range 2 {
		_, err = stranger.WriteTo(buffer, addressOf(server))
		show("unconnected", err)
		time.Sleep(20 * time.Millisecond)
	}

	stranger.SetReadBuffer(4096)
	for range 100 {
		must(stranger.WriteTo(buffer, &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: addressOf(stranger).Port}))
	}
	time.Sleep(20 * time.Millisecond)
	stranger.SetReadDeadline(time.Now().Add(200 * time.Millisecond))
	count := 0
	for ; ; count++ {
		if _, err := stranger.Read(buffer); err != nil {
			break
		}
	}
	show("overflow", count > 0 && count < 100)
}

func multicast() {
	group := &net.UDPAddr{IP: net.IPv4(224, 0, 0, 251), Port: 5353}
	socket := must(net.ListenMulticastUDP("udp4", nil, group))
	time.Sleep(100 * time.Millisecond)
	must(socket.WriteTo([]byte(must(os.Hostname())), group))
	for buffer := make([]byte, 64); ; {
		show(string(buffer[:must(socket.Read(buffer))]))
	}
}

// call sends a datagram to an address, and waits for the response.
func call() {
	socket := must(net.Dial("udp", os.Args[2]))
	must(socket.Write([]byte("x")))
	_, err := socket.Read(make([]byte, 1))
	show(addressOf(socket).IP, reason(err))
}

// ticker logs the time of day every 100 ms, sends a datagram to each peer, and appends to a file that it syncs.
func ticker() {
	file := must(os.OpenFile("data", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644))
	tick(func() {
		file.WriteString("x")
		go file.Sync()
	})
}

func tick(store func()) {
	socket := listen("udp", ":7000")
	var peers []net.Addr
	for _, name := range os.Args[2:] {
		if name != must(os.Hostname()) {
			peers = append(peers, must(net.ResolveUDPAddr("udp", name+":7000")))
		}
	}
	go func() {
		for buffer := make([]byte, 1); ; {
			socket.ReadFrom(buffer)
		}
	}()
	for range time.Tick(100 * time.Millisecond) {
		fmt.Printf("tick {\"wallMs\":%d}\n", time.Now().UnixMilli())
		for _, peer := range peers {
			socket.WriteTo([]byte("x"), peer)
		}
		store()
	}
}
