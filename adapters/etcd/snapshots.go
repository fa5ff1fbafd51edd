package rafthttp

// A snapshot is sent as a file that consists of the size of the message, the message and the database. The context of
// the MsgSnap that announces the file has its size.

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/pkg/types"
	"go.etcd.io/etcd/raft"

	"go.uber.org/zap"

	"hawser"
)

// Until a snapshot has ended, etcd keeps a transaction open, so that its database only grows, and
// does not shorten its log. These limits therefore end a snapshot that does not advance. A member
// that is frozen or cut off first needs peer_silent_ms (5 s) to lose its connection. A snapshot ends
// at once if the member cannot store it or is removed, or if the leader cannot read it or stops.
var (
	// How long the member may be without a connection, or barred (own_port.go).
	snapshotAbsenceLimit = 5 * time.Second
	// How long no byte of the database may be read.
	snapshotStallLimit = time.Minute
	// How long the member may need after the last byte was read, in addition to the time for writing
	// the database at slowDiskBytesPerSecond.
	snapshotInstallLimit = 5 * time.Minute
)

const slowDiskBytesPerSecond = 10 << 20

// A member that has just started is reached over etcd's transport first, where its snapshot would fill
// the network's queue and delay all commits. For this time, a snapshot therefore waits for the link.
const snapshotLinkPatience = 2 * time.Second

// How often the sender of a snapshot checks the limits, and asks whether it is installed.
const snapshotCheckInterval = 50 * time.Millisecond

// snapshotJob sends one snapshot over Hawser, or passes it on if an expected link is not made.
type snapshotJob struct {
	http       *httpTransport
	linkDue    time.Time // Until when a link to the member is expected.
	node       *localNode
	peers      *peerTable
	to         uint64
	cancel     context.CancelFunc
	ended      chan struct{}
	isReplaced atomic.Bool // True if a later snapshot was started, over either transport.
}

func (j *snapshotJob) expectsLink(to peerState) bool {
	return !to.usesHawser() && !to.isOfficial && time.Now().Before(j.linkDue)
}

// awaitLink returns false if the member stays without a link, and true also when ctx has ended.
func (j *snapshotJob) awaitLink(ctx context.Context) bool {
	for j.expectsLink(j.peers.state(j.to)) && sleepUnlessEnded(ctx, snapshotCheckInterval) {
	}
	return ctx.Err() != nil || j.peers.state(j.to).usesHawser()
}

// startIfLinked returns the state of the member. Unless that is cut off, it ends the earlier snapshot,
// and starts this one on another goroutine if the messages to the member take Hawser, or soon will.
func (j *snapshotJob) startIfLinked(m outgoingSnapshot) (state peerState) {
	j.peers.use(j.to, func(to peerState) {
		if state = to; to.isCut || to.peer == nil {
			return
		}
		earlier := to.peer.snapshot.Load()
		if to.usesHawser() || j.expectsLink(to) {
			var ctx context.Context
			ctx, j.cancel = context.WithCancel(j.node.ctx)
			j.ended = make(chan struct{})
			earlier = to.peer.snapshot.Swap(j)
			j.node.spawn(func() { j.run(ctx, m, earlier) })
		}
		if earlier != nil {
			earlier.isReplaced.Store(true)
			earlier.cancel()
		}
	})
	return state
}

func (j *snapshotJob) hasStarted() bool { return j.ended != nil }

// run calls deliver after the end of an earlier job, which can be nil, and reports the result.
func (j *snapshotJob) run(ctx context.Context, m outgoingSnapshot, earlier *snapshotJob) {
	defer close(j.ended)
	defer j.cancel()
	if earlier != nil {
		<-earlier.ended
	}
	if !j.awaitLink(ctx) {
		j.http.SendSnapshot(m)
		return
	}
	id, begin := types.ID(j.to).String(), time.Now()
	snapshotSendInflights.WithLabelValues(id).Inc()
	err := j.deliver(ctx, m)
	snapshotSendInflights.WithLabelValues(id).Dec()
	if err != nil {
		snapshotSendFailures.WithLabelValues(id).Inc()
		j.node.warnings.Warn("cannot send a snapshot", zap.String("to", id), zap.Error(err))
	} else {
		snapshotSend.WithLabelValues(id).Inc()
		snapshotSendSeconds.WithLabelValues(id).Observe(time.Since(begin).Seconds())
	}
	m.CloseWithError(err)
	// Raft would take the result for that of the later snapshot, and replace that one as well. ErrSuperseded
	// is not enough: the later snapshot can take etcd's transport, or begin during the installation.
	if !j.isReplaced.Load() {
		j.node.reportSnapshot(j.to, err)
	}
}

// deliver returns when the member has installed the snapshot, or the reason why it has not.
func (j *snapshotJob) deliver(ctx context.Context, m outgoingSnapshot) error {
	header, encoded, size := toHawser(&m.Message), encode(&m.Message), 8+m.TotalSize
	header.Snapshot, header.Context = nil, binary.BigEndian.AppendUint64(nil, uint64(size))
	prefix := binary.BigEndian.AppendUint64(nil, uint64(len(encoded)))
	file := io.MultiReader(bytes.NewReader(prefix), bytes.NewReader(encoded), m.ReadCloser)
	source := &countingSource{file: io.MultiReader(io.LimitReader(file, size-1), lastByte{file})}

	watched, cancel := context.WithCancel(ctx)
	exceeded := make(chan error, 1)
	go func() {
		exceeded <- j.watch(watched, source, size)
		cancel()
	}()
	err := j.node.SendSnapshotEnvelope(watched, &hawser.Envelope{Node: j.to, Message: header},
		source, size)
	if err == nil {
		err = j.awaitInstallation(watched, snapshotIndex(&m.Message))
	}
	cancel()
	switch limit := <-exceeded; {
	case err == nil:
		return nil
	case limit != nil:
		return limit
	case j.node.ctx.Err() != nil:
		return errors.New("this member stops")
	case ctx.Err() != nil:
		return errors.New("the member was removed, or gets a later snapshot")
	}
	return err
}

// watch returns the limit that a snapshot has exceeded, or nil when ctx has ended.
func (j *snapshotJob) watch(ctx context.Context, source *countingSource, size int64) error {
	connected, advanced, read := time.Now(), time.Now(), int64(0)
	installLimit := snapshotInstallLimit + time.Duration(size/slowDiskBytesPerSecond)*time.Second
	for sleepUnlessEnded(ctx, snapshotCheckInterval) {
		if j.peers.state(j.to).isAccepted() && j.node.Connected(j.to) {
			connected = time.Now()
		}
		if now := source.bytes.Load(); now != read {
			advanced, read = time.Now(), now
		}
		switch {
		case time.Since(connected) > snapshotAbsenceLimit:
			return fmt.Errorf("the member has not been connected for %v", snapshotAbsenceLimit)
		case read < size && time.Since(advanced) > snapshotStallLimit:
			return fmt.Errorf("the transfer has stalled for %v, after %d of %d bytes",
				snapshotStallLimit, read, size)
		case read == size && time.Since(advanced) > installLimit:
			return fmt.Errorf("the member has not installed the snapshot within %v", installLimit)
		}
	}
	return nil
}

// awaitInstallation returns when a member has passed a snapshot that has arrived to its Raft.
// Before that, the member would reject the next append, and get another snapshot.
//
// The member is asked repeatedly, because a call that waits would be lost with the connection.
func (j *snapshotJob) awaitInstallation(ctx context.Context, index uint64) error {
	request := binary.BigEndian.AppendUint64(nil, index)
	for missed := false; ; {
		response, err := j.node.Call(ctx, j.to, installedEndpoint, request)
		var failed *hawser.CallError
		isCallError := errors.As(err, &failed)
		switch {
		case isCallError && (failed.Status == hawser.Unavailable || failed.Status == hawser.NotSent):
			// watch ends the wait if the member stays away.
		case isCallError:
			return fmt.Errorf("the member cannot install the snapshot: %s", failed.Text)
		case err != nil:
			return err
		case string(response) == snapshotInstalled:
			return nil
		case string(response) == snapshotMissing && missed:
			return errors.New("the member has lost the snapshot before installing it")
		case string(response) == snapshotMissing:
			missed = true // The first call can reach the member's handler before the file does.
		}
		if !sleepUnlessEnded(ctx, snapshotCheckInterval) {
			return ctx.Err()
		}
	}
}

// sleepUnlessEnded returns true after `duration`, or false as soon as ctx has ended.
func sleepUnlessEnded(ctx context.Context, duration time.Duration) bool {
	select {
	case <-time.After(duration):
		return true
	case <-ctx.Done():
		return false
	}
}

// countingSource counts the bytes that were read from a file.
type countingSource struct {
	file  io.Reader
	bytes atomic.Int64
}

func (s *countingSource) Read(out []byte) (int, error) {
	count, err := s.file.Read(out)
	s.bytes.Add(int64(count))
	return count, err
}

// lastByte reads the last byte of a file, but only if the file then ends without an error.
type lastByte struct{ file io.Reader }

func (l lastByte) Read(out []byte) (int, error) {
	rest, err := io.ReadAll(io.LimitReader(l.file, 2))
	if err == nil && len(rest) != 1 {
		err = errors.New("the database has another size than announced")
	}
	if err != nil {
		return 0, err
	}
	return copy(out, rest), nil
}

func (n *localNode) reportSnapshot(to uint64, err error) {
	if err == nil {
		n.raft.ReportSnapshot(to, raft.SnapshotFinish)
	} else {
		n.raft.ReportSnapshot(to, raft.SnapshotFailure)
	}
}
