package main

import (
	"net"
	"os"
	"time"

	"example.com/compatibility/must"
	"github.com/hashicorp/memberlist"
)

func main() {
	list := must.Get(memberlist.Create(memberlist.DefaultLANConfig()))
	for list.NumMembers() < len(os.Args[1:]) {
		time.Sleep(time.Second)
		must.Get(list.Join(os.Args[1:]))
	}
	for _, member := range list.Members() {
		must.Get(list.Ping(member.Name, &net.UDPAddr{IP: member.Addr, Port: int(member.Port)}))
	}
	must.Report("hello")
	select {}
}
