package etcdserver

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
)

var errLeaderReplaced = errors.New("the member is no longer the leader")

// leaderRoundTripper ends the requests that a follower forwards over HTTP as soon as there is a new
// leader: keep-alives, queries of a time to live, and promotions of learners. etcd then repeats them at
// that leader. Otherwise, they would wait for a lost one until their timeout. A request that arrives
// during the vote can still wait for one election timeout.
type leaderRoundTripper struct {
	http.RoundTripper
	server *EtcdServer
}

func (l leaderRoundTripper) RoundTrip(request *http.Request) (*http.Response, error) {
	path := request.URL.Path
	if !strings.HasPrefix(path, "/leases") && !strings.HasPrefix(path, "/members/promote/") {
		return l.RoundTripper.RoundTrip(request)
	}
	changed := nextLeader(l.server)
	// The leader can have changed since etcd chose it, and etcd tries all of its URLs.
	if l.leadsElsewhere(request.URL.Host) {
		return nil, errLeaderReplaced
	}
	ctx, cancel := context.WithCancel(request.Context())
	defer cancel()
	go func() {
		select {
		case <-changed:
			cancel()
		case <-ctx.Done():
		}
	}()
	response, err := l.RoundTripper.RoundTrip(request.WithContext(ctx))
	if err != nil {
		return nil, err
	}
	// The body cannot be read after the end of the context.
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, err
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, nil
}

// leadsElsewhere returns true if there is a leader, and none of its peer URLs has this host and port.
func (l leaderRoundTripper) leadsElsewhere(host string) bool {
	leader := l.server.cluster.Member(l.server.Leader())
	if leader == nil {
		return false
	}
	for _, peerURL := range leader.PeerURLs {
		if parsed, err := url.Parse(peerURL); err == nil && parsed.Host == host {
			return false
		}
	}
	return true
}
