package hashicorp

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"hawser"
)

// newOperatedTransport also returns a function that runs a command of hawserctl for a peer.
func newOperatedTransport(t *testing.T) (*Transport, func(command string, peer uint64)) {
	listener, err := net.Listen("tcp", "127.0.51.4:0")
	must(t, err)
	listener.Close()
	admin, token := listener.Addr().String(), filepath.Join(t.TempDir(), "token")
	must(t, os.WriteFile(token, []byte("0123456789abcdef"), 0o600))
	prefix, err := exec.Command("pkg-config", "--variable=prefix", "hawser-c").Output()
	must(t, err)
	transport := newTransport(t, "admin_address="+admin, "change_token_file="+token)
	return transport, func(command string, peer uint64) {
		until(t, "hawserctl succeeds", func() bool {
			return exec.Command(strings.TrimSpace(string(prefix))+"/bin/hawserctl", "--address="+admin,
				"--token_file="+token, command, fmt.Sprint(peer)).Run() == nil
		})
	}
}

// expectLossThenSuccess checks that the follower ends an append, and that its repetition succeeds.
func expectLossThenSuccess(t *testing.T, lost *future, c *connection, follower *Transport) {
	t.Helper()
	if err := resultOf(t, lost); err == nil || !strings.Contains(err.Error(), errResponseLost.Text) {
		t.Fatalf("%v instead of a lost response", err)
	}
	repeated := startAppends(t, c, lost.request)[0]
	accept(receive(t, follower.Consumer()))
	must(t, resultOf(t, repeated))
}

func TestAppendFailsIfResumedDrainHasRefusedItsResponse(t *testing.T) {
	leader := newTransport(t)
	leader.Timeout = 4 * patience
	follower, hawserctl := newOperatedTransport(t)
	c := connect(t, leader, follower)
	connect(t, follower, leader)
	f := startAppends(t, c, appendOf(1, 1))[0]
	rpc := receive(t, follower.Consumer())
	// This call keeps the drain from completing.
	go leader.RequestVote("", follower.LocalAddr(), &raft.RequestVoteRequest{}, &raft.RequestVoteResponse{})
	receive(t, follower.Consumer())

	hawserctl("drain", leader.nodeID)
	accept(rpc)
	until(t, "the response is refused", func() bool {
		return strings.Contains(string(follower.node.Describe()), `"reason":"draining"`)
	})
	hawserctl("resume", leader.nodeID)
	expectLossThenSuccess(t, f, c, follower)
}

func TestAppendFailsIfOnlyFollowerLearnsOfLoss(t *testing.T) {
	leader, follower := newPair(t)
	leader.Timeout = 4 * patience
	c := connect(t, leader, follower)
	f := startAppends(t, c, appendOf(1, 1))[0]
	rpc := receive(t, follower.Consumer())
	follower.inbox.onLost(leader.nodeID, appendGroup, 1, hawser.LossLinkLost)
	accept(rpc)
	expectLossThenSuccess(t, f, c, follower)
}
