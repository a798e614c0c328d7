package main

import (
	"context"
	"errors"
	"net"
	"os"
	"os/user"
	"slices"
	"strconv"
	"time"
)

// settings gives the same output on any Linux host that has the same TZ.
func settings() {
	summer := time.Date(2024, 7, 1, 12, 0, 0, 0, time.UTC)
	for _, name := range []string{"Europe/Berlin", "Asia/Kolkata", "Nowhere/Land"} {
		if zone, err := time.LoadLocation(name); err == nil {
			show(summer.In(zone), summer.AddDate(0, 6, 0).In(zone))
		} else {
			show(err)
		}
	}
	show(time.Local, summer.Local())

	loopback := must(net.InterfaceByName("lo"))
	show(loopback.Index, loopback.Flags&(net.FlagUp|net.FlagLoopback), must(loopback.Addrs())[0])
	_, err := net.InterfaceByName("missing")
	show(err)

	show(must(user.Current()).Uid == strconv.Itoa(os.Getuid()), must(user.Lookup("root")).Uid, must(user.LookupGroupId("0")).Name)
	_, err = user.Lookup("missing")
	show(err)
	show(net.LookupPort("tcp", "https"))
	_, err = net.LookupAddr("no address")
	show(err)
}

func machine() {
	for _, each := range must(net.Interfaces()) {
		show(each.Name, each.Flags, must(each.Addrs()))
	}
	current := must(user.Current())
	show(current.Username, current.Uid, current.HomeDir, must(current.GroupIds()))
}

func names() {
	addresses := must(net.LookupHost(os.Args[2]))
	slices.Sort(addresses)
	show(addresses, must(net.LookupAddr(addresses[0])), must(net.LookupAddr("127.0.0.1")), must(net.LookupCNAME(os.Args[2])))
}

// records looks up each type of record that a name does not have, once a second.
func records() {
	for range time.Tick(time.Second) {
		ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
		r, name := net.DefaultResolver, os.Args[2]
		_, _, srv := r.LookupSRV(ctx, "grpclb", "tcp", name)
		_, txt := r.LookupTXT(ctx, name)
		_, mx := r.LookupMX(ctx, name)
		_, ns := r.LookupNS(ctx, name)
		_, ptr := r.LookupAddr(ctx, "203.0.113.9")
		var outcomes []string
		for _, err := range []error{srv, txt, mx, ns, ptr} {
			switch failure, _ := errors.AsType[*net.DNSError](err); {
			case failure.IsNotFound:
				outcomes = append(outcomes, "not found")
			case failure.IsTimeout:
				outcomes = append(outcomes, "timeout")
			case failure.IsTemporary:
				outcomes = append(outcomes, "temporary")
			}
		}
		show(len(outcomes), slices.Compact(outcomes))
		cancel()
	}
}

// resolver asks a public name server, and then one of its own that responds to each query with SERVFAIL.
func resolver() {
	server := listen("udp", "127.0.0.1:8600")
	go func() {
		for query := make([]byte, 512); ; {
			n, from, _ := server.ReadFrom(query)
			query[2], query[3] = query[2]|0x80, 2
			server.WriteTo(query[:n], from)
		}
	}()
	for _, address := range []string{"8.8.8.8:53", "127.0.0.1:8600"} {
		r := net.Resolver{PreferGo: true, Dial: func(_ context.Context, network, _ string) (net.Conn, error) {
			return net.Dial(network, address)
		}}
		addresses, err := r.LookupHost(context.Background(), "app")
		failure, _ := errors.AsType[*net.DNSError](err)
		show(addresses, failure != nil && failure.IsTemporary)
		show(r.LookupIP(context.Background(), "ip4", "localhost"))
	}
}
