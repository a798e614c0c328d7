// Added to package net: the machine's interfaces, and lookups in the simulator's DNS (see ../sockets.ts).

package net

import (
	"context"
	"net/netip"
	"syscall"

	"golang.org/x/net/dns/dnsmessage"
)

// simLookUp writes addresses, each followed by a space. It fails with ENOENT or EAGAIN. Without wantsAddresses,
// it only takes the time of a query and meets its faults.
//
//go:wasmimport detcd look_up
//go:noescape
func simLookUp(name string, wantsAddresses bool, into *byte, length int32) syscall.Errno

// simNameOf returns the length of the name of the machine with this address, or 0 if there is none.
//
//go:wasmimport detcd name_of
//go:noescape
func simNameOf(ip string, into *byte, length int32) int32

//go:wasmimport detcd own_address
//go:noescape
func simOwnAddress(into *byte, length int32) int32

// simNameServer is the address that a Resolver's Dial is given, as with systemd-resolved.
const simNameServer = "127.0.0.53:53"

func simHostOf(ip string) string {
	var bytes [256]byte
	return string(bytes[:simNameOf(ip, &bytes[0], int32(len(bytes)))])
}

// simIsDefault returns whether the simulator's DNS responds to this resolver. A public server would know no more
// than it, but a server inside the run might, so Go's own client queries that one.
func (r *Resolver) simIsDefault(ctx context.Context) bool {
	if r == nil || r.Dial == nil {
		return true
	}
	connection, err := r.Dial(ctx, "udp", simNameServer)
	if err != nil {
		return false
	}
	defer connection.Close()
	server, isUDP := connection.RemoteAddr().(*UDPAddr)
	return isUDP && (server.String() == simNameServer || simHostOf(server.IP.String()) == "")
}

// simQuery returns the addresses of a name, if it wants them. It does not outlast the context.
func simQuery(ctx context.Context, name string, wantsAddresses bool) ([]string, error) {
	var bytes [4096]byte
	done := make(chan error, 1)
	query := func() { done <- syscall.SimError(simLookUp(name, wantsAddresses, &bytes[0], int32(len(bytes)))) }
	if ctx.Done() == nil {
		query()
	} else {
		go query()
	}
	select {
	case <-ctx.Done():
		return nil, newDNSError(mapErr(ctx.Err()), name, "")
	case err := <-done:
		if err == syscall.EAGAIN {
			return nil, newDNSError(errServerTemporarilyMisbehaving, name, "")
		} else if err != nil {
			return nil, newDNSError(errNoSuchHost, name, "")
		}
	}
	return getFields(string(bytes[:])), nil
}

// simLookupIP ignores the context, because its caller waits for that.
func simLookupIP(network, name string) (addresses []IPAddr, err error) {
	texts, err := simQuery(context.Background(), name, true)
	for _, text := range texts {
		if ip := ParseIP(text); ip != nil && ipVersion(network) != '6' {
			addresses = append(addresses, IPAddr{IP: ip})
		}
	}
	if addresses == nil && err == nil {
		err = newDNSError(errNoSuchHost, name, "")
	}
	return addresses, err
}

func (r *Resolver) simLookupHost(ctx context.Context, name string) (texts []string, err error) {
	addresses, err := r.lookupIPAddr(ctx, "ip", name)
	for _, address := range addresses {
		texts = append(texts, address.String())
	}
	return texts, err
}

// simLookupCNAME finds no aliases: each name is its own canonical name.
func simLookupCNAME(ctx context.Context, name string) (string, error) {
	if _, err := simQuery(ctx, name, false); err != nil {
		return "", err
	}
	if name[len(name)-1] != '.' {
		name += "."
	}
	return name, nil
}

// simLookupOther finds nothing, because the only records are addresses and their names.
func simLookupOther(ctx context.Context, name string) (dnsmessage.Parser, string, error) {
	_, err := simQuery(ctx, name, false)
	if err == nil {
		err = newDNSError(errNoSuchHost, name, "")
	}
	return dnsmessage.Parser{}, "", err
}

func simLookupAddr(ctx context.Context, address string) ([]string, error) {
	reversed, err := reverseaddr(address)
	if err != nil {
		return nil, err
	}
	name := simHostOf(ParseIP(address).String())
	if name == "localhost" {
		return []string{name}, nil
	} else if name == "" {
		_, _, err = simLookupOther(ctx, reversed)
		return nil, err
	}
	if name, err = simLookupCNAME(ctx, name); err != nil {
		return nil, err
	}
	return []string{name}, nil
}

func simOwnIP() IP {
	var bytes [16]byte
	return netip.MustParseAddr(string(bytes[:simOwnAddress(&bytes[0], int32(len(bytes)))])).AsSlice()
}

// simInterfaces returns the interface with this index, or all for 0.
func simInterfaces(index int) (found []Interface) {
	const up = FlagUp | FlagRunning
	for _, each := range []Interface{
		{Index: 1, MTU: 65536, Name: "lo", Flags: up | FlagLoopback},
		// Docker derives the hardware address in the same way.
		{Index: 2, MTU: 1500, Name: "eth0", Flags: up | FlagBroadcast | FlagMulticast, HardwareAddr: append(HardwareAddr{2, 0x42}, simOwnIP()...)},
	} {
		if index == 0 || index == each.Index {
			found = append(found, each)
		}
	}
	return found
}

// simInterfaceAddresses returns the addresses of an interface, or of all for nil.
func simInterfaceAddresses(of *Interface) (found []Addr) {
	if of == nil || of.Index == 1 {
		found = append(found, &IPNet{IPv4(127, 0, 0, 1), CIDRMask(8, 32)}, &IPNet{ParseIP("::1"), CIDRMask(128, 128)})
	}
	if of == nil || of.Index == 2 {
		found = append(found, &IPNet{simOwnIP().To16(), CIDRMask(16, 32)})
	}
	return found
}
