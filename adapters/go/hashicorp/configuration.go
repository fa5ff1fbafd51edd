package hashicorp

// The configuration of a Raft that the transport has not created, and therefore cannot ask.

import (
	"bytes"
	"sync"

	"github.com/hashicorp/raft"
)

// seenConfiguration learns the latest configuration from the entries and snapshots that pass the
// transport. After a start, it has none until one passes. Any goroutine can use it.
type seenConfiguration struct {
	onChange func() // Must not block.

	mu       sync.Mutex
	self     raft.ServerID
	latest   loggedConfiguration
	previous loggedConfiguration // Applies again if a leader overwrites latest.
}

// loggedConfiguration is the configuration that applies from an entry on.
type loggedConfiguration struct {
	index, term uint64
	encoded     []byte
	servers     []raft.Server // Nil until it is decoded.
}

// isOverwrittenBy returns true if no log has both the configuration and an entry.
func (c *loggedConfiguration) isOverwrittenBy(entry *raft.Log) bool {
	return entry.Index <= c.index && entry.Term > c.term || entry.Index == c.index && entry.Term != c.term
}

// sendAppend examines an append of this server. An append that ends in an earlier term is ignored,
// because a later configuration of an earlier leader can follow it in the log.
func (s *seenConfiguration) sendAppend(request *raft.AppendEntriesRequest) {
	if _, term := endOf(request); term != request.Term {
		return
	}
	for _, entry := range request.Entries {
		if entry.Type == raft.LogConfiguration {
			s.mu.Lock()
			s.setSelf(request.ID)
			s.add(entry.Index, entry.Term, entry.Data)
			s.mu.Unlock()
		}
	}
}

// sendSnapshot is sendAppend for a snapshot.
func (s *seenConfiguration) sendSnapshot(request *raft.InstallSnapshotRequest) {
	if request.LastLogTerm != request.Term {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.setSelf(request.ID)
	s.add(request.LastLogIndex, request.LastLogTerm, request.Configuration)
}

// receiveAppend examines an append that Raft has handled.
func (s *seenConfiguration) receiveAppend(request *raft.AppendEntriesRequest, result raft.RPCResponse) {
	response, _ := result.Response.(*raft.AppendEntriesResponse)
	if result.Error != nil || response == nil || !response.Success {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.setSelf(response.ID)
	for _, entry := range request.Entries {
		if s.latest.isOverwrittenBy(entry) {
			s.latest, s.previous = s.previous, loggedConfiguration{}
			s.onChange()
		}
		if entry.Type == raft.LogConfiguration {
			s.add(entry.Index, entry.Term, entry.Data)
		}
	}
}

// receiveSnapshot examines a snapshot that Raft has handled.
func (s *seenConfiguration) receiveSnapshot(request *raft.InstallSnapshotRequest, result raft.RPCResponse) {
	response, _ := result.Response.(*raft.InstallSnapshotResponse)
	if result.Error != nil || response == nil || !response.Success {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.latest = loggedConfiguration{}
	s.add(request.LastLogIndex, request.LastLogTerm, request.Configuration)
}

// setSelf requires the lock.
func (s *seenConfiguration) setSelf(id []byte) {
	if string(s.self) != string(id) {
		s.self = raft.ServerID(id)
		s.onChange()
	}
}

// add records a configuration unless a later one is known. Requires the lock.
func (s *seenConfiguration) add(index, term uint64, encoded []byte) {
	if index > s.latest.index {
		s.previous = s.latest
		s.latest = loggedConfiguration{index: index, term: term, encoded: bytes.Clone(encoded)}
		s.onChange()
	}
}

// servers returns the id of this server, and the latest configuration or nil.
func (s *seenConfiguration) servers() (raft.ServerID, []raft.Server) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.latest.encoded != nil {
		s.latest.servers, s.latest.encoded = decodeServers(s.latest.encoded), nil
	}
	return s.self, s.latest.servers
}

// decodeServers returns nil for bytes that are no configuration, at which Raft's function panics.
func decodeServers(encoded []byte) []raft.Server {
	defer func() { _ = recover() }()
	return raft.DecodeConfiguration(encoded).Servers
}
