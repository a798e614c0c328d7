// A member of a gossip cluster. It joins the others when it starts, and reports how many members it sees.
package main

import (
	"log"
	"os"
	"time"

	"github.com/hashicorp/memberlist"
)

var members = []string{"gossip-1", "gossip-2", "gossip-3"}

func main() {
	log.SetFlags(0)
	list, err := memberlist.Create(memberlist.DefaultLANConfig())
	if err != nil {
		log.Fatal(err)
	}
	hasJoined := false
	for range time.Tick(time.Second) {
		if list.NumMembers() == len(members) {
			hasJoined = true
		} else if !hasJoined || os.Getenv("FIXED") == "1" {
			list.Join(members)
		}
		log.Printf(`members {"count":%d}`, list.NumMembers())
	}
}
