package rafthttp

// Members with Hawser 0.2.1 or earlier have neither etcd's transport nor the upgrade, but always a port
// of their own. One direction is enough for a link, so this member connects to that port, and opens none
// for them. Until they are replaced, they log the response below, and the requests of etcd's transport.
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
func (t *Transport) serveEarlierRelease(w http.ResponseWriter, r *http.Request, from types.ID,
	isKnown bool) {
	if isKnown {
		t.hurryLookUp(from)
	} else if !t.Raft.IsIDRemoved(uint64(from)) {
		t.askOthersAbout(r.Context(), from)
	}
	http.Error(w, "this member has a later Hawser without a port, and opens the link itself",
		http.StatusConflict)
}

// hurryLookUp requests the address of a member now, unless it is connected.
func (t *Transport) hurryLookUp(id types.ID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.peers[id]; p != nil && p.activeSince.IsZero() {
		p.wake()
	}
}

// askOthersAbout connects to a member that has joined while this one was away, and that may lead.
func (t *Transport) askOthersAbout(ctx context.Context, id types.ID) {
	var known []url.URL
	t.mu.RLock()
	for _, p := range t.peers {
		for _, r := range p.routes {
			known = append(known, r.url)
		}
	}
	t.mu.RUnlock()
	for _, u := range known {
		if urls, err := types.NewURLs(t.requestURLsOf(ctx, id, u)); err == nil {
			t.AddRemote(id, urls.StringSlice())
			return
		}
	}
}

// requestURLsOf returns the peer URLs that the member at `u` has for another one, or nil.
func (t *Transport) requestURLsOf(ctx context.Context, id types.ID, u url.URL) []string {
	u.Path = membersPath
	request, err := http.NewRequestWithContext(ctx, "GET", u.String(), nil)
	if err != nil {
		return nil
	}
	request.Close = true // See requestAddresses.
	response, err := t.client.Do(request)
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
