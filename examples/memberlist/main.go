// A member of a gossip cluster with Consul's LAN settings. The arguments are the members to join.
package main

import (
	"flag"
	"log"
	"time"

	"github.com/hashicorp/memberlist"
)

type events struct{}

func (events) NotifyJoin(node *memberlist.Node)  { log.Printf(`alive {"member":%q}`, node.Name) }
func (events) NotifyLeave(node *memberlist.Node) { log.Printf(`dead {"member":%q}`, node.Name) }
func (events) NotifyUpdate(*memberlist.Node)     {}

func main() {
	rejoins := flag.Bool("rejoin", false, "keep contacting the members that were declared dead, as Serf does")
	flag.Parse()
	log.SetFlags(0)
	config := memberlist.DefaultLANConfig()
	config.Events, config.Logger = events{}, log.Default()
	list, err := memberlist.Create(config)
	if err != nil {
		log.Fatal(err)
	}
	go func() {
		for isJoined := false; !isJoined || *rejoins; time.Sleep(5 * time.Second) {
			if list.NumMembers() < flag.NArg() {
				list.Join(flag.Args())
			}
			isJoined = list.NumMembers() == flag.NArg()
		}
	}()
	for range time.Tick(time.Second) {
		log.Printf(`members {"count":%d}`, list.NumMembers())
	}
}
