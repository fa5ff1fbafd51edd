package hawser_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"hawser"
)

// connectedPair returns node 1 and its peer, node 2, which has the handler.
func connectedPair(handler hawser.Handler) (one, two *hawser.Node) {
	one, err := hawser.New(hawser.Options{NodeID: 1, Cluster: "orders"}, hawser.Handler{})
	if err != nil {
		log.Fatal(err)
	}
	if two, err = hawser.New(hawser.Options{NodeID: 2, Cluster: "orders"}, handler); err != nil {
		log.Fatal(err)
	}
	if err = errors.Join(one.SetPeer(2, two.Address()), two.SetPeer(1)); err != nil {
		log.Fatal(err)
	}
	for !one.Connected(2) {
		time.Sleep(time.Millisecond)
	}
	return one, two
}

func ExampleOptions() {
	options := hawser.Options{NodeID: 1, Cluster: "orders", Listen: "127.0.0.1:0"}.
		WithCompression(hawser.CompressionAuto).
		WithPeerSilent(time.Millisecond)
	_, err := hawser.New(options, hawser.Handler{})
	fmt.Println(errors.Is(err, hawser.ErrOptions)) // The time is too short.
	// Output: true
}

func ExampleNode_Call() {
	one, two := connectedPair(hawser.Handler{Endpoints: map[string]func(*hawser.Request){
		"echo": func(r *hawser.Request) { r.Respond(r.Data) },
	}})
	defer one.Close()
	defer two.Close()

	response, err := one.Call(context.Background(), 2, "echo", []byte("hello"))
	fmt.Println(string(response), err)
	// Output: hello <nil>
}

func ExampleNode_SendBatch() {
	groups := make(chan uint64, 2)
	one, two := connectedPair(hawser.Handler{Envelope: func(e *hawser.Envelope) { groups <- e.Group }})
	defer one.Close()
	defer two.Close()

	heartbeat := hawser.Message{Type: hawser.MsgHeartbeat, Term: 3}
	batch := []hawser.Envelope{
		{Node: 2, Group: 7, Message: heartbeat},
		{Node: 2, Group: 8, Message: heartbeat},
		{Node: 3, Group: 8, Message: heartbeat},
	}
	for i, err := range one.SendBatch(batch) {
		if errors.Is(err, hawser.ErrUnknownPeer) {
			fmt.Println("node", batch[i].Node, "is not a peer")
		}
	}
	fmt.Println("node 2 has heartbeats of the groups", <-groups, "and", <-groups)
	// Output:
	// node 3 is not a peer
	// node 2 has heartbeats of the groups 7 and 8
}
