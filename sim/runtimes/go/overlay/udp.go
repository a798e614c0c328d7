// Added to package net: UDP on the simulator's datagrams (see ../udp.ts). The methods of netFD here hide those of
// its fake network, which a real descriptor does not have.

package net

import (
	"context"
	"internal/poll"
	"net/netip"
	"os"
	"syscall"
	"unsafe"
)

// simOpenUDP returns a descriptor, or a negated error number.
//
//go:wasmimport detcd udp_socket
func simOpenUDP(network string) int32

// simBindUDP also connects, unless the remote address is empty.
//
//go:wasmimport detcd udp_bind
func simBindUDP(fd int32, local, remote string) syscall.Errno

// simSendUDP sends to the peer if the address is empty.
//
//go:wasmimport detcd udp_send
//go:noescape
func simSendUDP(fd int32, bytes *byte, length int32, to string) syscall.Errno

// simReceiveUDP stores the datagram's whole length and the length of its sender's address in sizes.
//
//go:wasmimport detcd udp_receive
//go:noescape
func simReceiveUDP(fd int32, into *byte, room int32, from *byte, fromRoom int32, sizes *[2]int32) syscall.Errno

//go:wasmimport detcd udp_join
func simJoinGroup(fd int32, group string) syscall.Errno

//go:wasmimport detcd udp_loop_multicast
func simLoopMulticast(fd int32, isOn bool) syscall.Errno

// simTruncated is MSG_TRUNC of Linux.
const simTruncated = 0x20

func simUDPSocket(ctx context.Context, network string, family int, local, remote sockaddr, control simControl) (*netFD, error) {
	number := simOpenUDP(network)
	if number < 0 {
		return nil, os.NewSyscallError("socket", syscall.Errno(-number))
	}
	fd := newPollFD(network, poll.FD{Sysfd: int(number)})
	from, to := simString(local), simString(remote)
	fd.family, fd.sotype, fd.isConnected = family, syscall.SOCK_DGRAM, to != ""
	err := fd.init()
	if err == nil {
		err = fd.simControl(ctx, from, to, control)
	}
	if err == nil {
		call := "bind"
		errno := simBindUDP(number, from, to)
		if errno == syscall.ENETUNREACH {
			call = "connect"
		}
		err = os.NewSyscallError(call, syscall.SimError(errno))
	}
	if err != nil {
		fd.Close()
		return nil, err
	}
	fd.simName(fd)
	return fd, nil
}

// simReceive waits for a datagram. The rest of one that does not fit is lost.
func (fd *netFD) simReceive(call string, into []byte) (n, flags int, from netip.AddrPort, err error) {
	var address [64]byte
	var sizes [2]int32
	var failure error
	err = fd.pfd.RawRead(func(number uintptr) bool {
		errno := simReceiveUDP(int32(number), unsafe.SliceData(into), int32(len(into)), &address[0], int32(len(address)), &sizes)
		if errno != syscall.EAGAIN {
			failure = os.NewSyscallError(call, syscall.SimError(errno))
		}
		return errno != syscall.EAGAIN
	})
	if err == nil {
		err = failure
	}
	if err != nil {
		return 0, 0, netip.AddrPortFrom(netip.IPv4Unspecified(), 0), err
	}
	if n = int(sizes[0]); n > len(into) {
		n, flags = len(into), simTruncated
	}
	return n, flags, netip.MustParseAddrPort(string(address[:sizes[1]])), nil
}

func (fd *netFD) simSend(call string, bytes []byte, to syscall.Sockaddr) (n int, err error) {
	address := ""
	switch to := to.(type) {
	case *syscall.SockaddrInet4:
		if to != nil {
			address = netip.AddrPortFrom(netip.AddrFrom4(to.Addr), uint16(to.Port)).String()
		}
	case *syscall.SockaddrInet6:
		if to != nil {
			address = netip.AddrPortFrom(netip.AddrFrom16(to.Addr).Unmap(), uint16(to.Port)).String()
		}
	}
	var failure error
	err = fd.pfd.RawWrite(func(number uintptr) bool {
		failure = syscall.SimError(simSendUDP(int32(number), unsafe.SliceData(bytes), int32(len(bytes)), address))
		return true
	})
	if err == nil {
		err = os.NewSyscallError(call, failure)
	}
	if err != nil {
		return 0, err
	}
	return len(bytes), nil
}

func (fd *netFD) readFromInet4(p []byte, from *syscall.SockaddrInet4) (int, error) {
	n, _, sender, err := fd.simReceive("recvfrom", p)
	from.Addr, from.Port = sender.Addr().As4(), int(sender.Port())
	return n, err
}

func (fd *netFD) readFromInet6(p []byte, from *syscall.SockaddrInet6) (int, error) {
	n, _, sender, err := fd.simReceive("recvfrom", p)
	from.Addr, from.Port = sender.Addr().As16(), int(sender.Port())
	return n, err
}

func (fd *netFD) readMsgInet4(p, _ []byte, _ int, from *syscall.SockaddrInet4) (int, int, int, error) {
	n, flags, sender, err := fd.simReceive("recvmsg", p)
	from.Addr, from.Port = sender.Addr().As4(), int(sender.Port())
	return n, 0, flags, err
}

func (fd *netFD) readMsgInet6(p, _ []byte, _ int, from *syscall.SockaddrInet6) (int, int, int, error) {
	n, flags, sender, err := fd.simReceive("recvmsg", p)
	from.Addr, from.Port = sender.Addr().As16(), int(sender.Port())
	return n, 0, flags, err
}

func (fd *netFD) writeToInet4(p []byte, to *syscall.SockaddrInet4) (int, error) {
	return fd.simSend("sendto", p, to)
}

func (fd *netFD) writeToInet6(p []byte, to *syscall.SockaddrInet6) (int, error) {
	return fd.simSend("sendto", p, to)
}

func (fd *netFD) writeMsgInet4(p, control []byte, to *syscall.SockaddrInet4) (int, int, error) {
	return fd.writeMsg(p, control, to)
}

func (fd *netFD) writeMsgInet6(p, control []byte, to *syscall.SockaddrInet6) (int, int, error) {
	return fd.writeMsg(p, control, to)
}

// writeMsg ignores the control messages of UDP: they choose among interfaces and routes, and there is only one.
func (fd *netFD) writeMsg(p, control []byte, to syscall.Sockaddr) (n, controlBytes int, err error) {
	switch {
	case fd.sotype == syscall.SOCK_DGRAM:
		n, err = fd.simSend("sendmsg", p, to)
	case len(control) > 0:
		err = os.NewSyscallError("sendmsg", syscall.SimUnsupported("control messages on Unix sockets"))
	default:
		n, err = fd.Write(p)
	}
	if err != nil {
		return n, 0, err
	}
	return n, len(control), nil
}

// readFrom, readMsg and writeTo are called only for Unix stream sockets.

func (fd *netFD) readFrom(p []byte) (int, syscall.Sockaddr, error) {
	n, err := fd.Read(p)
	return n, nil, err
}

func (fd *netFD) readMsg(p, _ []byte, _ int) (int, int, int, syscall.Sockaddr, error) {
	n, err := fd.Read(p)
	return n, 0, 0, nil, err
}

func (fd *netFD) writeTo([]byte, syscall.Sockaddr) (int, error) {
	return 0, os.NewSyscallError("sendto", syscall.EISCONN)
}

func (fd *netFD) dup() (*os.File, error) {
	return nil, os.NewSyscallError("fcntl", syscall.SimUnsupported("dup"))
}

func (fd *netFD) simJoin(group IP) error {
	return os.NewSyscallError("setsockopt", syscall.SimError(simJoinGroup(int32(fd.pfd.Sysfd), group.String())))
}

func (fd *netFD) simLoop(isOn bool) error {
	return os.NewSyscallError("setsockopt", syscall.SimError(simLoopMulticast(int32(fd.pfd.Sysfd), isOn)))
}
