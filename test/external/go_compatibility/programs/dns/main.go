package main

import (
	"net"

	"example.com/compatibility/must"
	"github.com/miekg/dns"
)

func main() {
	dns.HandleFunc("example.", func(w dns.ResponseWriter, query *dns.Msg) {
		response := new(dns.Msg).SetReply(query)
		response.Answer = []dns.RR{must.Get(dns.NewRR(`example. TXT "hello"`))}
		must.Do(w.WriteMsg(response))
	})
	server := dns.Server{PacketConn: must.Get(net.ListenPacket("udp", ":8600"))}
	go func() { must.Do(server.ActivateAndServe()) }()
	response := must.Get(dns.Exchange(new(dns.Msg).SetQuestion("example.", dns.TypeTXT), "app:8600"))
	must.Report(response.Answer[0].(*dns.TXT).Txt[0])
}
