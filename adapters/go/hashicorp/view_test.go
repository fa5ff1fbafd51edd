package hashicorp

import (
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

// withPage returns options for a status page, and a function that waits until the page has a text.
func withPage(t *testing.T) (hawser.Options, func(text string)) {
	free, err := net.Listen("tcp", string(anyPort))
	must(t, err)
	must(t, free.Close())
	address := free.Addr().String()
	return testOptions(t, "admin_http_address="+address), func(text string) {
		t.Helper()
		until(t, "the page has: "+text, func() bool {
			response, err := http.Get("http://" + address)
			must(t, err)
			defer response.Body.Close()
			page, err := io.ReadAll(response.Body)
			must(t, err)
			return strings.Contains(string(page), text)
		})
	}
}

func TestVerdictFollowsServersWithoutHawser(t *testing.T) {
	for _, constructor := range []string{"NewOver", "NewBeside"} {
		t.Run(constructor, func(t *testing.T) {
			t.Parallel()
			var ports secondPorts
			options, expect := withPage(t)
			var transport *Transport
			if constructor == "NewOver" {
				transport = newOver(t, anyPort, options)
			} else {
				var err error
				transport, err = NewBeside(ports.newTCP(t, anyPort), ports.resolve, options)
				must(t, err)
			}
			migrated := newMember(t, transport, true)
			b, c := newServerWith(t, ports.newTCP(t, anyPort)), newServerWith(t, ports.newTCP(t, anyPort))
			formCluster(t, migrated.server, b, c)
			expect("3 of 3 voters respond")
			expect("<div>leader</div>")

			must(t, migrated.LeadershipTransferToServer(raft.ServerID(b.address), b.address).Error())
			expect("The state of node " + string(c.address) + " is not known. At least 2 of 3")

			must(t, c.Shutdown().Error())
			must(t, b.Shutdown().Error())
			expect("1 of 3 voters is healthy, but a quorum needs 2.")
		})
	}
}

func TestDeadServerStaysLostBetweenRetries(t *testing.T) {
	contacts := stockContacts{byID: map[raft.ServerID]stockContact{"b": {missed: time.Now().Add(-2 * contactTime)}}}
	expect := func(state raft.RaftState, want hawser.StockContact) {
		t.Helper()
		if got := contacts.of("b", state); got != want {
			t.Errorf("the contact of a %v is %v, want %v", state, got, want)
		}
	}
	expect(raft.Leader, hawser.StockLost)
	expect(raft.Candidate, hawser.StockLost)
	expect(raft.Follower, hawser.StockUnknown)
	contacts.note("b", nil)
	expect(raft.Leader, hawser.StockReached)
}

func TestFailureBeforeALinkDoesNotCountAfterIt(t *testing.T) {
	m := members{transport: &Transport{nodeID: 1, beside: &beside{}}}
	servers := []raft.Server{{ID: "a"}, {ID: "b"}}
	m.contacts.keep(servers)
	m.contacts.note("b", io.EOF)
	m.transport.peers.connected.Store(uint64(2), nil)
	m.viewOf("a", servers, []hawser.Member{{Node: 2, Name: "b"}})
	if got := m.contacts.of("b", raft.Leader); got != hawser.StockUnknown {
		t.Errorf("the contact is %v, want %v", got, hawser.StockUnknown)
	}
}
