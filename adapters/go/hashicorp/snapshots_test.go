package hashicorp

import (
	"errors"
	"io"
	"math"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

func installInBackground(from, to *Transport, size int64, data io.Reader) <-chan error {
	return inBackground(func() error {
		var response raft.InstallSnapshotResponse
		err := from.InstallSnapshot("", to.LocalAddr(), &raft.InstallSnapshotRequest{Size: size},
			&response, data)
		if err == nil && !response.Success {
			return errors.New("the response is no success")
		}
		return err
	})
}

func TestSnapshotNeedsNoDirectoryAndHasAtMostItsSize(t *testing.T) {
	t.Setenv("TMPDIR", "/proc")
	follower, err := New("127.0.0.1:0", hawser.Options{Cluster: "test"})
	must(t, err)
	defer follower.Close()
	leader, err := New("127.0.0.1:0", hawser.Options{Cluster: "test"})
	must(t, err)
	defer leader.Close()
	connect(t, leader, follower)
	for size, expected := range map[int64]string{0: "", 2: "st", 5: "state", 5000: "state"} {
		ended := installInBackground(leader, follower, size, strings.NewReader("state"))
		rpc := receive(t, follower.Consumer())
		got, err := io.ReadAll(rpc.Reader)
		if string(got) != expected || rpc.Command.(*raft.InstallSnapshotRequest).Size != size {
			t.Errorf("%+v has the data %q", rpc.Command, got)
		}
		rpc.Respond(&raft.InstallSnapshotResponse{Success: true}, err)
		must(t, receive(t, ended))
	}
}

// install responds like a Raft that has installed a snapshot.
func install(t *testing.T, rpc raft.RPC) {
	t.Helper()
	if _, ok := rpc.Command.(*raft.InstallSnapshotRequest); !ok {
		t.Fatalf("Raft gets %+v instead of a snapshot", rpc.Command)
	}
	_, err := io.ReadAll(rpc.Reader)
	rpc.Respond(&raft.InstallSnapshotResponse{Success: true}, err)
}

func TestSnapshotWaitsForEarlierAppends(t *testing.T) {
	leader, follower := newPair(t)
	futures := startAppends(t, connect(t, leader, follower), appendOf(1, 1), appendOf(2, 1))
	first := receive(t, follower.Consumer())
	ended := installInBackground(leader, follower, 5, strings.NewReader("state"))
	select {
	case rpc := <-follower.Consumer():
		t.Fatalf("%+v has overtaken an append", rpc.Command)
	case <-time.After(200 * time.Millisecond):
	}
	accept(first)
	accept(receive(t, follower.Consumer()))
	install(t, receive(t, follower.Consumer()))
	must(t, receive(t, ended))
	must(t, resultOf(t, futures[1]))
}

func TestSnapshotReplacesAppendsThatHaveTimedOut(t *testing.T) {
	leader, follower := newPair(t)
	c := connect(t, leader, follower)
	startAppends(t, c, appendOf(1, 1), appendOf(2, 1))
	first := receive(t, follower.Consumer())
	ended := installInBackground(leader, follower, 5, strings.NewReader("state"))
	c.openStream().abort(errNoResponse)
	snapshot := receive(t, follower.Consumer())
	accept(first)
	install(t, snapshot)
	must(t, receive(t, ended))
	startAppends(t, c, appendOf(7, 1))
	if _, request := nextAppend(t, follower); request.PrevLogEntry != 7 {
		t.Errorf("Raft gets %+v after the snapshot", request)
	}
}

func TestErrorAtEndOfSnapshotFailsBothEnds(t *testing.T) {
	leader, follower := newPair(t)
	arrived, writer := io.Pipe() // The error follows the arrival of the request.
	data := io.MultiReader(strings.NewReader("state"), arrived, iotest.ErrReader(errors.New("wrong checksum")))
	ended := installInBackground(leader, follower, 5, data)
	rpc := receive(t, follower.Consumer())
	writer.Close()
	if _, err := io.ReadAll(rpc.Reader); err == nil {
		t.Fatal("the snapshot has a clean end")
	}
	expectErrorWith(t, receive(t, ended), "wrong checksum")
}

func TestRequestOfOtherServerEndsSnapshotOnlyIfItsSenderIsGone(t *testing.T) {
	leader, follower := newPair(t)
	candidate := newTransport(t)
	data, writer := io.Pipe()
	defer writer.Close()
	installInBackground(leader, follower, 1000, data)
	snapshot := receive(t, follower.Consumer())
	grantVotes(t, follower, 1)
	voterAt(t, candidate, "", follower.LocalAddr())
	go writer.Write([]byte("x"))
	_, err := io.ReadFull(snapshot.Reader, make([]byte, 1))
	must(t, err)

	// A leader that stops would end the snapshot itself, unlike one that is killed.
	follower.onConnected(hawser.IDOf(leader.address), false, "")
	ended := inBackground(func() error { _, err := io.ReadAll(snapshot.Reader); return err })
	voterAt(t, candidate, "", follower.LocalAddr())
	if receive(t, ended) == nil {
		t.Error("the snapshot has a clean end")
	}
}

func TestStalledSnapshotFailsAtBothEnds(t *testing.T) {
	t.Parallel()
	leader, follower := newPair(t)
	leader.Timeout = 500 * time.Millisecond
	data, writer := io.Pipe()
	defer writer.Close()
	ended := installInBackground(leader, follower, 1000, data)
	_, err := io.ReadAll(receive(t, follower.Consumer()).Reader)
	select {
	case <-ended:
		t.Fatal("Raft would close the snapshot during a Read")
	case <-time.After(500 * time.Millisecond):
		writer.Close()
	}
	sent := receive(t, ended)
	lost, isLost := sent.(*hawser.SnapshotError)
	if err != hawser.ErrContentBroken || !isLost || !strings.Contains(lost.Text, "deadline exceeded") {
		t.Error(err, sent)
	}
}

func TestTimeForInstallationGrowsWithSizeWithoutOverflow(t *testing.T) {
	for size, expected := range map[int64]time.Duration{
		1: 2 * time.Second, 1 << 20: 4 * time.Second, math.MaxInt64: math.MaxInt64} {
		if got := snapshotTimeouts(time.Second, size).Response; got != expected {
			t.Errorf("%d bytes have %v", size, got)
		}
	}
}
