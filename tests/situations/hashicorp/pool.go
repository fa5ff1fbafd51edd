package main

import (
	"reflect"
	"sync"

	"github.com/hashicorp/raft"
)

// closeIdleConnections empties the pools of the stock transports inside NewOver. They keep up to twice
// MaxPool connections to each server after concurrent requests, which would look like a leak. Like the
// stock transport alone, they also keep their connections to a removed server.
func (s *server) closeIdleConnections() {
	// Only NewOver has these clients.
	clients := reflect.ValueOf(s.transport).Elem().FieldByName("clients")
	if !clients.IsValid() || clients.IsNil() {
		return
	}
	mu := (*sync.Mutex)(clients.Elem().FieldByName("mu").Addr().UnsafePointer())
	mu.Lock()
	defer mu.Unlock()
	for lanes := clients.Elem().FieldByName("byLane").MapRange(); lanes.Next(); {
		(*raft.NetworkTransport)(lanes.Value().UnsafePointer()).CloseStreams()
	}
}
