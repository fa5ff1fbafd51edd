package rafthttp

// Members with Hawser 0.2.1 or earlier have neither etcd's transport nor the upgrade, but always a port
// of their own. One direction is enough for a link, so this member connects to that port, and opens none
// for them. Until they are replaced, they log the response below, and the requests of etcd's transport.
// The new members log warnings about them too, and etcd_network_active_peers does not count them.
//
// Without a port, this member cannot notify such a member of a removal that it has missed.

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"

	"go.etcd.io/etcd/pkg/types"
)

const (
	// membersPath is where etcd lists the members of the cluster, at each peer URL.
	membersPath     = "/members"
	membersBytesMax = 1 << 20
)

// serveEarlierRelease responds to a member that asks for a port which this member does not have.
func (s *portServer) serveEarlierRelease(w http.ResponseWriter, r *http.Request, from types.ID,
	isKnown bool) {
	if isKnown {
		s.peers.change(from, (*peer).hurryLookUp)
	} else if !s.node.raft.IsIDRemoved(uint64(from)) {
		s.askOthersAbout(r.Context(), from)
	}
	http.Error(w, "this member has a later Hawser without a port, and opens the link itself",
		http.StatusConflict)
}

// hurryLookUp requests the address of a member now, unless it is connected.
func (p *peer) hurryLookUp() {
	if p.activeSince.IsZero() {
		p.wake()
	}
}

// urls returns the peer URLs of all members.
func (t *peerTable) urls() (all []url.URL) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, p := range t.byID {
		for _, r := range p.routes {
			all = append(all, r.url)
		}
	}
	return all
}

// askOthersAbout connects to a member that has joined while this one was away, and that may lead.
func (s *portServer) askOthersAbout(ctx context.Context, id types.ID) {
	for _, u := range s.peers.urls() {
		if urls, err := types.NewURLs(s.peers.client.requestURLsOf(ctx, id, u)); err == nil {
			s.addRemote(id, urls.StringSlice())
			return
		}
	}
}

// requestURLsOf returns the peer URLs that the member at `u` has for another one, or nil.
func (c *portClient) requestURLsOf(ctx context.Context, id types.ID, u url.URL) []string {
	u.Path = membersPath
	request, err := c.newRequest(ctx, "GET", u.String(), "")
	if err != nil {
		return nil
	}
	response, err := c.http.Do(request)
	if err != nil {
		return nil
	}
	defer response.Body.Close()
	var members []struct {
		ID       uint64
		PeerURLs []string
	}
	if json.NewDecoder(io.LimitReader(response.Body, membersBytesMax)).Decode(&members) != nil {
		return nil
	}
	for _, member := range members {
		if member.ID == uint64(id) {
			return member.PeerURLs
		}
	}
	return nil
}
