package hashicorp

// What the admin server cannot learn from Hawser's streams.

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

// contactTime is how long an exchange over the stock transport shows the state of a server.
const contactTime = 3 * time.Second

// stockContacts records which servers respond over the stock transport. Any goroutine can use it.
type stockContacts struct {
	mu   sync.Mutex
	byID map[raft.ServerID]stockContact // Has only the servers of the configuration.
}

type stockContact struct{ heard, missed time.Time }

// keep sets the servers whose exchanges are recorded.
func (s *stockContacts) keep(servers []raft.Server) {
	s.mu.Lock()
	defer s.mu.Unlock()
	kept := make(map[raft.ServerID]stockContact, len(servers))
	for _, server := range servers {
		kept[server.ID] = s.byID[server.ID]
	}
	s.byID = kept
}

// note records that a server has sent a request or a response, or else the error of a request to it.
func (s *stockContacts) note(id raft.ServerID, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, isKept := s.byID[id]; isKept && err == nil {
		s.byID[id] = stockContact{heard: time.Now()}
	} else if isKept {
		s.byID[id] = stockContact{missed: time.Now()}
	}
}

// noteDelay records that a request still waits. The server counts as reached while others succeed.
func (s *stockContacts) noteDelay(id raft.ServerID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if contact, isKept := s.byID[id]; isKept {
		s.byID[id] = stockContact{heard: contact.heard, missed: time.Now()}
	}
}

// forgetFailure is for a server with a link, whose successes are not recorded.
func (s *stockContacts) forgetFailure(id raft.ServerID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if contact, isKept := s.byID[id]; isKept {
		s.byID[id] = stockContact{heard: contact.heard}
	}
}

// of returns StockUnknown without a recent exchange, as between two followers. A leader or a
// candidate retries for ever, but with long pauses, so its failures count until a success.
func (s *stockContacts) of(id raft.ServerID, state raft.RaftState) hawser.StockContact {
	retries := state == raft.Leader || state == raft.Candidate
	s.mu.Lock()
	defer s.mu.Unlock()
	switch contact := s.byID[id]; {
	case time.Since(contact.heard) < contactTime:
		return hawser.StockReached
	case time.Since(contact.missed) < contactTime, retries && !contact.missed.IsZero():
		return hawser.StockLost
	}
	return hawser.StockUnknown
}

// viewOf returns the role of this server, all servers, and which of those without a link respond.
// withHawser is the result of listOf.
func (m *members) viewOf(self raft.ServerID, servers []raft.Server, withHawser []hawser.Member) hawser.RaftView {
	t := m.transport
	role, state := t.role()
	view := hawser.RaftView{Role: role, Contacts: map[uint64]hawser.StockContact{}}
	own := slices.IndexFunc(servers, func(server raft.Server) bool { return server.ID == self })
	if own < 0 || t.beside == nil {
		return view
	}
	nodes := map[raft.ServerID]uint64{self: t.nodeID}
	for server, node := range m.nodes {
		nodes[server.id] = node
	}
	for _, member := range withHawser {
		nodes[raft.ServerID(member.Name)] = member.Node
	}
	var guesses []uint64
	for _, server := range servers {
		view.Members = append(view.Members,
			hawser.Member{Node: nodes[server.ID], Votes: server.Suffrage == raft.Voter, Name: string(server.ID)})
		guesses = append(guesses, unknownNode(string(server.ID)))
	}
	completeNodes(view.Members, own, guesses)
	for i, member := range view.Members {
		if _, isLinked := t.peers.connected.Load(member.Node); isLinked || i == own {
			m.contacts.forgetFailure(servers[i].ID)
			continue
		}
		// At a shared port, a server with Hawser that accepts no link is down, unless it is heard.
		contact := m.contacts.of(servers[i].ID, state)
		if contact != hawser.StockUnknown || t.hasSecondPort() || nodes[servers[i].ID] == 0 {
			view.Contacts[member.Node] = contact
		}
	}
	return view
}

// role returns RoleUnknown and Follower if the transport lacks its Raft.
func (t *Transport) role() (hawser.Role, raft.RaftState) {
	r := t.raft.Load()
	if r == nil {
		return hawser.RoleUnknown, raft.Follower
	}
	if state := r.State(); state != raft.Leader {
		return hawser.RoleFollower, state
	}
	return hawser.RoleLeader, raft.Leader
}
