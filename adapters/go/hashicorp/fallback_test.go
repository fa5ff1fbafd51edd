package hashicorp

// What holds over a link must also hold while NewOver uses the stock transport.

import (
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestServerOfOtherClusterGetsNoRequest(t *testing.T) {
	t.Parallel()
	options := testOptions(t)
	options.Cluster = "other"
	leader, stranger := newOver(t, anyPort, testOptions(t)), newOver(t, anyPort, options)
	respondAs(t, stranger, "node2")
	for kind, request := range kindsOfRequests {
		if request(target{leader, "node2", stranger.LocalAddr()}) == nil {
			t.Errorf("the other cluster has served the %s", kind)
		}
	}
}

func TestOnlyHeartbeatOverStockTransportLetsInterruptedSnapshotContinue(t *testing.T) {
	t.Parallel()
	leader, follower := newOver(t, anyPort, testOptions(t)), newOver(t, anyPort, testOptions(t))
	connect(t, leader, follower)
	data, writer := io.Pipe()
	defer writer.Close()
	installInBackground(leader, follower, 1000, data)
	snapshot := receive(t, follower.Consumer())
	respondAs(t, follower, "follower")
	send := func(request *raft.AppendEntriesRequest) {
		stock := leader.clientFor("follower")
		must(t, stock.AppendEntries("follower", follower.LocalAddr(), request, &raft.AppendEntriesResponse{}))
	}

	follower.snapshots.setConnected(leader.nodeID, false)
	send(&raft.AppendEntriesRequest{RPCHeader: headerFrom(leader), Term: 2})
	go writer.Write([]byte("x"))
	_, err := io.ReadFull(snapshot.Reader, make([]byte, 1))
	must(t, err)

	send(appendOf(1, 1))
	if receive(t, inBackground(func() error { _, err := io.ReadAll(snapshot.Reader); return err })) == nil {
		t.Error("the snapshot has a clean end")
	}
}

func TestFieldsOfTransportApplyToStockTransport(t *testing.T) {
	t.Parallel()
	config := configAt(t, anyPort, io.Discard)
	config.Timeout = 0
	leader, err := NewOver(config, testOptions(t))
	must(t, err)
	defer leader.Close()
	leader.Timeout = 100 * time.Millisecond
	leader.ServerAddressProvider = addressesByID{"mute": newOld(t, anyPort, io.Discard).LocalAddr()}
	expectErrorWith(t, receive(t, inBackground(target{leader, "mute", "outdated"}.vote)), "timeout")
}
