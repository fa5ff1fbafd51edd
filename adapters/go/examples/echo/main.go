// In this program, node 1 calls node 2 and then sends it a heartbeat.
package main

import (
	"context"
	"fmt"
	"log"

	"hawser"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	terms := make(chan uint64, 1)
	handler := hawser.Handler{
		Envelope:  func(e *hawser.Envelope) { terms <- e.Message.Term },
		Endpoints: map[string]func(*hawser.Request){"echo": func(r *hawser.Request) { r.Respond(r.Data) }},
	}
	one, err := hawser.New(hawser.Options{NodeID: 1, Cluster: "orders", Listen: "127.0.0.1:0"}, handler)
	check(err)
	defer one.Close()
	two, err := hawser.New(hawser.Options{NodeID: 2, Cluster: "orders", Listen: "127.0.0.1:0"}, handler)
	check(err)
	defer two.Close()
	check(one.SetPeer(2, two.Address()))
	check(two.SetPeer(1, one.Address()))

	response, err := one.Call(context.Background(), 2, "echo", []byte("hello")) // Waits for a connection.
	check(err)
	heartbeat := hawser.Message{Type: hawser.MsgHeartbeat, To: 2, From: 1, Term: 3}
	check(one.SendEnvelope(&hawser.Envelope{Node: 2, Message: heartbeat}))
	fmt.Printf("node 2 responds %s, and has a heartbeat of term %d\n", response, <-terms)
}
