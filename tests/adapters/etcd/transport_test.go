package rafthttp

// Tests the adapter with two members in one process. etcd_test.py runs these tests.

import (
	"bytes"
	"errors"
	"io"
	"io/ioutil"
	"math/rand"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"go.etcd.io/etcd/etcdserver/api/snap"
	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"
)

// failingReader returns an error instead of the rest of the database.
type failingReader struct{}

func (failingReader) Read([]byte) (int, error) { return 0, errors.New("the disk has failed") }

func snapshotMessage(index uint64) raftpb.Message {
	m := raftpb.Message{Type: raftpb.MsgSnap, From: 1, To: 2}
	m.Snapshot.Data = []byte("state")
	m.Snapshot.Metadata.Index = index
	return m
}

// TestIncompleteSnapshotIsNotStored follows the rule of etcd's own package: if the database cannot be
// read, or is too short, nothing is stored, and Raft gets SnapshotFailure.
func TestIncompleteSnapshotIsNotStored(t *testing.T) {
	a, b := startPair(t, "127.0.0.1")
	database := bytes.Repeat([]byte("database"), 200000)
	half := database[:len(database)/2]
	for i, test := range []struct {
		name     string
		database io.Reader
		complete bool
	}{
		{"read error at the beginning", failingReader{}, false},
		{"read error after half", io.MultiReader(bytes.NewReader(half), failingReader{}), false},
		{"read error before the last byte",
			io.MultiReader(bytes.NewReader(database[:len(database)-1]), failingReader{}), false},
		{"too short", bytes.NewReader(half), false},
		{"too long", io.MultiReader(bytes.NewReader(database), strings.NewReader("x")), false},
		{"complete", bytes.NewReader(database), true},
	} {
		m := snap.NewMessage(snapshotMessage(uint64(i+1)), ioutil.NopCloser(test.database), int64(len(database)))
		a.SendSnapshot(*m)
		if sent := <-m.CloseNotify(); sent != test.complete {
			t.Errorf("%s: CloseNotify returns %v", test.name, sent)
		}
		if finish := <-a.raft.reported == raft.SnapshotFinish; finish != test.complete {
			t.Errorf("%s: SnapshotFinish is reported: %v", test.name, finish)
		}
	}
	// Snapshots are installed in order, so the incomplete ones were not installed before this one.
	if m := <-b.raft.received; m.Snapshot.Metadata.Index != 6 || string(m.Snapshot.Data) != "state" {
		t.Errorf("Raft has received another snapshot: %v", m)
	}
	stored, _ := filepath.Glob(filepath.Join(b.directory, "*"))
	if len(stored) != 1 {
		t.Fatalf("stored files: %v", stored)
	}
	if content, _ := ioutil.ReadFile(stored[0]); !bytes.Equal(content, database) {
		t.Errorf("the stored database has %d other bytes", len(content))
	}
}

func TestSnapshotIsInstalledOnlyWithItsSize(t *testing.T) {
	a := startMember(t, 1, "127.0.0.1")
	message := snapshotMessage(1)
	marshalled, _ := message.Marshal()
	file := append([]byte{0, 0, 0, 0, 0, 0, 0, byte(len(marshalled))}, marshalled...)
	file = append(file, "database"...)
	path := filepath.Join(a.directory, "received")
	for _, test := range []struct {
		size  []byte
		valid bool
	}{
		{nil, false},
		{[]byte{0, 0, 0, 0, 0, 0, 0, byte(len(file))}, true},
		{[]byte{0, 0, 0, 0, 0, 0, 0, byte(len(file) + 1)}, false},
	} {
		if err := ioutil.WriteFile(path, file, 0600); err != nil {
			t.Fatal(err)
		}
		m, err := a.installer().readSnapshot(path, test.size)
		if (err == nil) != test.valid || (test.valid && !reflect.DeepEqual(m, message)) {
			t.Errorf("size %v: %v, %v", test.size, m, err)
		}
	}
}

func TestConsecutiveAppendsReachRaftAsOne(t *testing.T) {
	a, b := startPair(t, "127.0.0.1")
	first := uint64(0)
	// Only the appends of one frame are merged, and a frame can end between them.
	waitUntil(t, "Raft gets one append with all entries", func() bool {
		var appends []raftpb.Message
		for index := first; index < first+3; index++ {
			appends = append(appends, appendOf(index, index+1, index))
		}
		a.Send(appends)
		var m raftpb.Message
		for entries := 0; entries < len(appends); entries += len(m.Entries) {
			m = <-b.raft.received
		}
		first += 3
		return m.Commit == first-1 && len(m.Entries) == len(appends)
	})
}

func TestEntriesOfAllSizesAreCopiedWhenTheyLeaveOutbox(t *testing.T) {
	a, b := startPair(t, "127.0.0.1")
	index := uint64(0)
	for bits := 0; bits <= 18; bits++ {
		var expected [][]byte
		buffer := make([]byte, 1<<bits+16)
		for size := len(buffer); size > 0 && len(expected) < 32; size-- {
			rand.Read(buffer)
			expected = append(expected, append([]byte(nil), buffer[:size]...))
			m := appendOf(index, index+1, 0)
			index++
			m.Entries[0].Data = buffer[:size]
			a.Send([]raftpb.Message{m})
			a.sender.flush()
		}
		for len(expected) > 0 {
			for _, entry := range (<-b.raft.received).Entries {
				if !bytes.Equal(entry.Data, expected[0]) {
					t.Fatalf("an entry of %d bytes has changed", len(expected[0]))
				}
				expected = expected[1:]
			}
		}
	}
}

// appendOf returns an append of term 2 with the entries after index, up to last.
func appendOf(index, last, commit uint64) raftpb.Message {
	m := raftpb.Message{Type: raftpb.MsgApp, From: 1, To: 2, Term: 2, LogTerm: 2, Index: index,
		Commit: commit}
	for ; index < last; index++ {
		m.Entries = append(m.Entries, raftpb.Entry{Term: 2, Index: index + 1})
	}
	return m
}

func TestRaftAcceptsRunThatBeginsBelowItsCommitIndex(t *testing.T) {
	heartbeat := raftpb.Message{Type: raftpb.MsgHeartbeat, From: 1, To: 2, Term: 2, Commit: 14}
	for name, earlier := range map[string][]raftpb.Message{
		"append":    {appendOf(10, 14, 12)},
		"heartbeat": {appendOf(10, 14, 10), heartbeat},
		"lagging":   {appendOf(10, 14, 99)},
	} {
		storage := raft.NewMemoryStorage()
		check(t, storage.ApplySnapshot(raftpb.Snapshot{Metadata: raftpb.SnapshotMetadata{
			Index: 10, Term: 2, ConfState: raftpb.ConfState{Voters: []uint64{1, 2}}}}))
		follower, err := raft.NewRawNode(&raft.Config{ID: 2, ElectionTick: 10, HeartbeatTick: 1,
			Storage: storage, MaxSizePerMsg: 1 << 20, MaxInflightMsgs: 8})
		check(t, err)
		// Without the rules, the sender repeats entries as it does after a loss.
		t.Setenv("HAWSER_OPTIONS", "flow_rules=false")
		a := startMember(t, 1, loopbackHost)
		t.Setenv("HAWSER_OPTIONS", "")
		a, b := connect(t, a, startMember(t, 2, loopbackHost))
		for _, m := range earlier {
			a.Send([]raftpb.Message{m})
			b.expect(t, m)
			check(t, follower.Step(m))
		}
		// The run has what the leader has sent again, and two new entries.
		a.Send([]raftpb.Message{appendOf(11, 14, 14), appendOf(14, 16, 14)})
		for end := uint64(0); end < 16; {
			waitUntil(t, "an append arrives", func() bool { return len(b.raft.received) > 0 })
			m := <-b.raft.received
			check(t, follower.Step(m))
			end = m.Index + uint64(len(m.Entries))
		}
		if stored := follower.Ready().Entries; len(stored) != 6 {
			t.Errorf("%s: the follower has the entries %v", name, stored)
		}
	}
}

func TestMembersWithIPv6URLsConnect(t *testing.T) { startPair(t, "::1") }

// TestRemovedMemberIsNotified connects a member that the other one never had as a peer, because it has
// started from a snapshot that is newer than the removal.
func TestRemovedMemberIsNotified(t *testing.T) {
	a, b := startMember(t, 1, "127.0.0.1"), startMember(t, 2, "127.0.0.1")
	a.raft.removed = 2
	b.AddPeer(1, a.urls)
	select {
	case err := <-b.ErrorC:
		if err != errMemberRemoved {
			t.Error(err)
		}
	case <-time.After(patience):
		t.Error("the removed member is not notified")
	}
}

// samples returns the value of a metric with these labels, or how often it was observed.
func samples(t *testing.T, name string, labels ...string) float64 {
	families, err := prometheus.DefaultGatherer.Gather()
	check(t, err)
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			var values []string
			for _, label := range metric.GetLabel() {
				values = append(values, label.GetValue())
			}
			if family.GetName() == "etcd_network_"+name && reflect.DeepEqual(values, labels) {
				return float64(metric.GetHistogram().GetSampleCount()) + metric.GetCounter().GetValue() +
					metric.GetGauge().GetValue()
			}
		}
	}
	return 0
}

// TestMetricsOfAlertRulesExist checks the metrics that the alert rules and dashboards of etcd read.
func TestMetricsOfAlertRulesExist(t *testing.T) {
	observed := samples(t, "peer_round_trip_time_seconds", "2")
	a, b := startPair(t, "127.0.0.1")
	waitUntil(t, "round-trip times are observed", func() bool {
		return samples(t, "peer_round_trip_time_seconds", "2") > observed
	})
	sent, received := samples(t, "snapshot_send_success", "2"), samples(t, "snapshot_receive_success", "1")
	a.SendSnapshot(*snap.NewMessage(snapshotMessage(1), ioutil.NopCloser(strings.NewReader("db")), 2))
	<-b.raft.received
	waitUntil(t, "the snapshot is counted", func() bool {
		return samples(t, "snapshot_send_success", "2") == sent+1 &&
			samples(t, "snapshot_receive_success", "1") == received+1
	})
	lost := samples(t, "disconnected_peers_total", "1", "2")
	b.isClosed.Store(true)
	b.Stop()
	waitUntil(t, "the lost connection is counted", func() bool {
		return samples(t, "disconnected_peers_total", "1", "2") > lost
	})
}
