package rafthttp

// Tests when snapshots end, and where their files are.

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/etcdserver/api/snap"
	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"
)

// slowDatabase delivers 10 kB in each millisecond, without end.
type slowDatabase struct{}

func (slowDatabase) Read(out []byte) (int, error) {
	time.Sleep(time.Millisecond)
	if len(out) > 10000 {
		return 10000, nil
	}
	return len(out), nil
}

func (m *member) sendSnapshot(index uint64, database io.Reader, size int64) *snap.Message {
	snapshot := snap.NewMessage(snapshotMessage(index), io.NopCloser(database), size)
	m.SendSnapshot(*snapshot)
	return snapshot
}

func (m *member) installer() *installer { return &installer{node: m.node, snapshotter: m.Snapshotter} }

func (m *member) sendSmallSnapshot(index uint64) {
	m.sendSnapshot(index, strings.NewReader("db"), 2)
}

// sendEndlessSnapshot returns when a snapshot has begun to arrive at `to`.
func (m *member) sendEndlessSnapshot(t *testing.T, to *member) *snap.Message {
	snapshot := m.sendSnapshot(1, slowDatabase{}, 1<<33)
	waitUntil(t, "the snapshot arrives", func() bool {
		return strings.Contains(string(to.node.Describe()), `"snapshot"`)
	})
	return snapshot
}

func (m *member) expectReport(t *testing.T, expected raft.SnapshotStatus) {
	t.Helper()
	select {
	case status := <-m.raft.reported:
		if status != expected {
			t.Fatalf("the status is %v instead of %v: %v", status, expected, m.log.All())
		}
	case <-time.After(patience):
		t.Fatal("the snapshot does not end")
	}
}

// shorten changes a limit until the members of a test have stopped. It must precede their start.
func shorten(t *testing.T, limit *time.Duration) {
	before := *limit
	*limit = 300 * time.Millisecond
	t.Cleanup(func() { *limit = before })
}

// startWithBusyFollower starts a pair whose second Raft takes a message only when the test does.
func startWithBusyFollower(t *testing.T) (*member, *member) {
	b := newMember(t, 2, "127.0.0.1")
	b.raft.received = make(chan raftpb.Message)
	return connect(t, startMember(t, 1, "127.0.0.1"), b.start(t))
}

func (m *member) waitUntilStored(t *testing.T, index uint64) {
	waitUntil(t, "the database is stored", func() bool {
		_, err := m.Snapshotter.DBFilePath(index)
		return err == nil
	})
}

func TestSnapshotIsReportedOnlyAfterItsInstallation(t *testing.T) {
	a, b := startWithBusyFollower(t)
	a.sendSmallSnapshot(1)
	b.waitUntilStored(t, 1)
	// etcd does this when it restores a snapshot. The leader has to ask again afterwards.
	b.RemoveAllPeers()
	connect(t, a, b)
	if len(a.raft.reported) > 0 {
		t.Fatalf("%v is reported before the follower's Raft has the snapshot", <-a.raft.reported)
	}
	<-b.raft.received
	a.expectReport(t, raft.SnapshotFinish)
}

func TestSnapshotThatFollowerCannotStoreFails(t *testing.T) {
	a, b := startPair(t, "127.0.0.1")
	check(t, os.Remove(b.directory))
	a.sendSmallSnapshot(1)
	a.expectReport(t, raft.SnapshotFailure)
	a.expectWarning(t, "the member cannot install the snapshot")
	check(t, os.Mkdir(b.directory, 0700))
	a.sendSmallSnapshot(1)
	a.expectReport(t, raft.SnapshotFinish)
}

func TestSnapshotThatFollowerDropsFails(t *testing.T) {
	a, b := startPair(t, "127.0.0.1")
	b.Pause()
	a.sendSmallSnapshot(1)
	a.expectReport(t, raft.SnapshotFailure)
	a.expectWarning(t, "has lost the snapshot")
}

func TestSnapshotToMemberThatHasGoneFails(t *testing.T) {
	shorten(t, &snapshotAbsenceLimit)
	a, b := startPair(t, "127.0.0.1")
	snapshot := a.sendEndlessSnapshot(t, b)
	b.Stop()
	a.expectReport(t, raft.SnapshotFailure)
	if <-snapshot.CloseNotify() {
		t.Error("CloseNotify reports success")
	}
	a.expectWarning(t, "has not been connected")
	b.isClosed.Store(true)
	a.sendSmallSnapshot(2)
	a.expectReport(t, raft.SnapshotFailure)
}

func TestSnapshotFailsIfMemberGoesDuringInstallation(t *testing.T) {
	shorten(t, &snapshotAbsenceLimit)
	a, b := startWithBusyFollower(t)
	a.sendSmallSnapshot(1)
	b.waitUntilStored(t, 1)
	b.Stop()
	a.expectReport(t, raft.SnapshotFailure)
}

func TestSnapshotThatIsNeverInstalledFails(t *testing.T) {
	shorten(t, &snapshotInstallLimit)
	a, _ := startWithBusyFollower(t)
	a.sendSmallSnapshot(1)
	a.expectReport(t, raft.SnapshotFailure)
	a.expectWarning(t, "has not installed the snapshot")
}

func TestSnapshotWithStalledDatabaseFails(t *testing.T) {
	shorten(t, &snapshotStallLimit)
	a, _ := startPair(t, "127.0.0.1")
	database, writer := io.Pipe()
	defer writer.Close()
	snapshot := snap.NewMessage(snapshotMessage(1), database, 100)
	// Only Close ends a stalled Read, and etcd's wrapper counts the bytes without a lock.
	snapshot.ReadCloser = database
	a.SendSnapshot(*snapshot)
	a.expectReport(t, raft.SnapshotFailure)
	a.expectWarning(t, "has stalled")
}

func TestSnapshotEndsWithRemovePeerAndStop(t *testing.T) {
	for reason, end := range map[string]func(*member){
		"was removed":       func(a *member) { a.RemovePeer(2) },
		"this member stops": func(a *member) { a.Stop() },
	} {
		a, b := startPair(t, "127.0.0.1")
		a.sendEndlessSnapshot(t, b)
		end(a)
		a.expectReport(t, raft.SnapshotFailure)
		a.expectWarning(t, reason)
	}
}

func TestReplacedSnapshotIsNotReported(t *testing.T) {
	a, b := startPair(t, "127.0.0.1")
	earlier := a.sendEndlessSnapshot(t, b)
	a.sendSmallSnapshot(2)
	a.expectReport(t, raft.SnapshotFinish)
	if <-earlier.CloseNotify() {
		t.Error("CloseNotify reports success")
	}
}

func TestMalformedFileOfSnapshotIsRefused(t *testing.T) {
	a := startMember(t, 1, "127.0.0.1")
	heartbeat := encode(&raftpb.Message{Type: raftpb.MsgHeartbeat})
	for _, test := range []struct {
		announced, size int64
		content         []byte
		reason          string
	}{
		{-1, 100, nil, "announces a message"},
		{1<<32 + 1, 1 << 33, nil, "announces a message"},
		{int64(len(heartbeat)), 100, heartbeat, "not a snapshot"},
	} {
		path := filepath.Join(t.TempDir(), "received")
		prefix := binary.BigEndian.AppendUint64(nil, uint64(test.announced))
		check(t, os.WriteFile(path, append(prefix, test.content...), 0600))
		check(t, os.Truncate(path, test.size))
		_, err := a.installer().readSnapshot(path, binary.BigEndian.AppendUint64(nil, uint64(test.size)))
		if err == nil || !strings.Contains(err.Error(), test.reason) {
			t.Errorf("a message of %d bytes: %v", test.announced, err)
		}
	}
}

func TestMembersNeedNoTemporaryDirectory(t *testing.T) {
	a, b := newMember(t, 1, "127.0.0.1").withTLS(t), newMember(t, 2, "127.0.0.1").withTLS(t)
	t.Setenv("TMPDIR", "/dev/null/missing")
	connect(t, a.start(t), b.start(t))
	a.sendSmallSnapshot(1)
	a.expectReport(t, raft.SnapshotFinish)
	if files, err := os.ReadDir(b.directory + ".hawser"); err != nil || len(files) > 0 {
		t.Errorf("the directory of Hawser has %v, %v", files, err)
	}
}

func TestDirectoryIsEmptiedAtStartAndRemovedAtStop(t *testing.T) {
	a := newMember(t, 1, "127.0.0.1")
	directory := a.directory + ".hawser"
	check(t, os.Mkdir(directory, 0700))
	check(t, os.WriteFile(filepath.Join(directory, "hawser-snapshot-1"), nil, 0600))
	a.start(t)
	if files, err := os.ReadDir(directory); err != nil || len(files) > 0 {
		t.Errorf("after the start: %v, %v", files, err)
	}
	a.Stop()
	if _, err := os.Stat(directory); !os.IsNotExist(err) {
		t.Errorf("after the stop: %v", err)
	}
}

func TestVanishedDirectoryIsMadeAgain(t *testing.T) {
	a, b := startPair(t, "127.0.0.1")
	check(t, os.Remove(b.directory+".hawser"))
	a.sendSmallSnapshot(1)
	a.expectReport(t, raft.SnapshotFinish)
}

func TestDirectoryOfOptionKeepsItsFiles(t *testing.T) {
	file := filepath.Join(t.TempDir(), "other")
	check(t, os.WriteFile(file, nil, 0600))
	t.Setenv("HAWSER_OPTIONS", "snapshot_directory="+filepath.Dir(file))
	startMember(t, 1, "127.0.0.1").Stop()
	_, err := os.Stat(file)
	check(t, err)
}

func TestMembersWithoutSnapshotterExchangeMessages(t *testing.T) {
	a, b := newMember(t, 1, "127.0.0.1"), newMember(t, 2, "127.0.0.1")
	a.Snapshotter, b.Snapshotter = nil, nil
	connect(t, a.start(t), b.start(t))
	a.sendSmallSnapshot(1)
	a.expectReport(t, raft.SnapshotFailure)
	expectHeartbeat(t, a, b)
}

func TestArrivedSnapshotShrinksWhileItIsCopied(t *testing.T) {
	a := startMember(t, 1, "127.0.0.1")
	database := make([]byte, 2*shrinkStepBytes+5000)
	rand.Read(database)
	message := snapshotMessage(1)
	encoded := encode(&message)
	content := append(binary.BigEndian.AppendUint64(nil, uint64(len(encoded))), encoded...)
	path := filepath.Join(t.TempDir(), "arrived")
	check(t, os.WriteFile(path, append(content, database...), 0600))
	arrived, err := os.Open(path) // Keeps the file after its removal.
	check(t, err)
	defer arrived.Close()

	_, err = a.installer().readSnapshot(path, binary.BigEndian.AppendUint64(nil, uint64(len(content)+len(database))))
	check(t, err)
	stored, err := a.Snapshotter.DBFilePath(1)
	check(t, err)
	copied, err := os.ReadFile(stored)
	check(t, err)
	if !bytes.Equal(copied, database) {
		t.Error("the copy has other bytes")
	}
	info, err := arrived.Stat()
	check(t, err)
	if used := 512 * info.Sys().(*syscall.Stat_t).Blocks; used >= shrinkStepBytes {
		t.Errorf("%d of %d bytes are still on the disk", used, info.Size())
	}
}
