// Added to package net. On wasip1 that package has a fake network inside the process, but it also has the code
// for real descriptors, which this file connects to the simulator's sockets.

package net

import (
	"context"
	"internal/stringslite"
	"net/netip"
	"os"
	"syscall"
	"time"
)

// simOpenSocket returns a descriptor, or a negated error number.
//
//go:wasmimport detcd socket
func simOpenSocket(network string) int32

//go:wasmimport detcd listen
func simListen(fd int32, address string) syscall.Errno

//go:wasmimport detcd connect
func simConnect(fd int32, from, to string) syscall.Errno

// simConnectResult returns EINPROGRESS during the handshake.
//
//go:wasmimport detcd connect_result
func simConnectResult(fd int32) syscall.Errno

//go:wasmimport detcd socket_address
//go:noescape
func simSocketAddress(fd int32, remote bool, into *byte, length int32) int32

type simControl = func(context.Context, string, string, syscall.RawConn) error

func simSocket(ctx context.Context, network string, family int, local, remote sockaddr, control simControl) (*netFD, error) {
	if stringslite.HasPrefix(network, "udp") {
		return simUDPSocket(ctx, network, family, local, remote, control)
	}
	if network != "unix" && !stringslite.HasPrefix(network, "tcp") {
		return nil, os.NewSyscallError("socket", syscall.SimUnsupported(network+" sockets"))
	}
	number := simOpenSocket(network)
	if number < 0 {
		return nil, os.NewSyscallError("socket", syscall.Errno(-number))
	}
	fd := newFD(network, int(number))
	fd.family, fd.sotype = family, syscall.SOCK_STREAM
	err := fd.init()
	if err == nil {
		err = fd.simOpen(ctx, simString(local), simString(remote), control)
	}
	if err != nil {
		fd.Close()
		return nil, err
	}
	fd.simName(fd)
	return fd, nil
}

func simString(address sockaddr) string {
	if address == nil || address.String() == "<nil>" {
		return ""
	}
	return address.String()
}

// simControl calls the function with which a program sets options before the socket is bound.
func (fd *netFD) simControl(ctx context.Context, local, remote string, control simControl) error {
	if control == nil {
		return nil
	}
	network, address := fd.net, remote
	if isDual := network == "tcp" || network == "udp"; isDual && fd.family == syscall.AF_INET {
		network += "4"
	} else if isDual {
		network += "6"
	}
	if remote == "" {
		address = local
	}
	return control(ctx, network, address, newRawConn(fd))
}

// simOpen connects, or listens if there is no remote address.
func (fd *netFD) simOpen(ctx context.Context, local, remote string, control simControl) error {
	if err := fd.simControl(ctx, local, remote, control); err != nil {
		return err
	}
	number := int32(fd.pfd.Sysfd)
	if remote == "" {
		return os.NewSyscallError("bind", syscall.SimError(simListen(number, local)))
	}
	errno := simConnect(number, local, remote)
	stop := context.AfterFunc(ctx, func() { fd.SetWriteDeadline(aLongTimeAgo) })
	for errno == syscall.EINPROGRESS && fd.pfd.WaitWrite() == nil {
		errno = simConnectResult(number)
	}
	if !stop() {
		return mapErr(ctx.Err())
	}
	return os.NewSyscallError("connect", syscall.SimError(errno))
}

// simName sets the addresses of a socket that has the same network as origin.
func (fd *netFD) simName(origin *netFD) {
	fd.net, fd.family, fd.sotype = origin.net, origin.family, origin.sotype
	address := func(remote bool) Addr {
		var bytes [256]byte
		text := string(bytes[:simSocketAddress(int32(fd.pfd.Sysfd), remote, &bytes[0], int32(len(bytes)))])
		if text == "" {
			return nil
		}
		if fd.net == "unix" {
			return &UnixAddr{Name: text, Net: "unix"}
		}
		if fd.sotype == syscall.SOCK_DGRAM {
			return UDPAddrFromAddrPort(netip.MustParseAddrPort(text))
		}
		return TCPAddrFromAddrPort(netip.MustParseAddrPort(text))
	}
	fd.setAddr(address(false), address(true))
}

func (fd *netFD) simSetOption(level, option, value int) error {
	return wrapSyscallError("setsockopt", syscall.SetsockoptInt(fd.pfd.Sysfd, level, option, value))
}

// simSetSeconds takes 0 for the default, and ignores a negative duration.
func (fd *netFD) simSetSeconds(option int, duration, byDefault time.Duration) error {
	if duration == 0 {
		duration = byDefault
	}
	return fd.simSetCount(option, int((duration+time.Second-1)/time.Second), -1)
}

// simSetCount takes 0 for the default, and ignores a negative count.
func (fd *netFD) simSetCount(option, count, byDefault int) error {
	if count == 0 {
		count = byDefault
	}
	if count < 0 {
		return nil
	}
	return fd.simSetOption(syscall.IPPROTO_TCP, option, count)
}
