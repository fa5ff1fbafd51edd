package hashicorp

// Leadership transfers. The voters do not wait for a lease in such a campaign, because the leader has
// given it up. But that holds only for the term of the offer, and Raft's TimeoutNow has no term.

import (
	"errors"

	"github.com/hashicorp/raft"
)

// termMark and the leader's term follow the Addr of an offer, which Raft does not read. So the term
// passes both transports. The mark is sent on the wire and must not change.
const termMark = "\x00term="

var errOutdatedOffer = errors.New("the server has another leader or term")

// makeOffer ends the lease, and returns the offer as it is sent.
func (t *Transport) makeOffer(offer *raft.TimeoutNowRequest) *raft.TimeoutNowRequest {
	term := t.lease.giveUp(t.raft.Load())
	if term == 0 {
		return offer
	}
	marked := *offer
	marked.Addr = withNote(offer.Addr, termMark, term)
	return &marked
}

// acceptOffer removes the term from an offer. It returns false unless the offer is from the leader of
// the current term. Without a Raft that cannot be checked, so only voteToSend acts on the term.
func (t *Transport) acceptOffer(offer *raft.TimeoutNowRequest) bool {
	offered := cutNote(&offer.Addr, termMark)
	r := t.raft.Load()
	if r == nil {
		if offered != 0 {
			offered++
		}
		t.offeredTerm.Store(offered)
		return true
	}
	term := r.CurrentTerm()
	if offered != 0 && offered != term {
		return false
	}
	if address, leader := r.LeaderWithID(); address == "" || leader != raft.ServerID(offer.ID) {
		return false
	}
	t.offeredTerm.Store(term + 1)
	return true
}

// voteToSend returns a request for a vote as it is sent. It may ask the voters to ignore their leader
// only in the term that this server was offered. Raft also does so in a fast election, and if a later
// term has begun while the offer has waited for its main loop.
func (t *Transport) voteToSend(request *raft.RequestVoteRequest) *raft.RequestVoteRequest {
	offered := t.offeredTerm.Load()
	if request.Term == offered || (offered == 0 && t.own.Load() == nil) {
		return request
	}
	plain := *request // Raft shares the request among its goroutines.
	plain.LeadershipTransfer = false
	return &plain
}
