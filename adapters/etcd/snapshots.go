package rafthttp

// A snapshot is sent as a file that consists of the size of the message, the message and the database. The context of
// the MsgSnap that announces the file has its size. Version 0.1 neither sends nor reads this size.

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

// How often the sender of a snapshot checks the limits, and asks whether it is installed.
const snapshotCheckInterval = 50 * time.Millisecond

// snapshotJob is a snapshot that is being sent.
type snapshotJob struct {
	cancel context.CancelFunc
	ended  chan struct{}
}

// SendSnapshot sends a snapshot of any size. Other messages overtake it. It ends an earlier snapshot to the member.
func (t *Transport) SendSnapshot(m outgoingSnapshot) {
	header := toHawser(&m.Message)
	t.mu.Lock()
	p := t.peers[types.ID(header.To)]
	if t.isCut(p) {
		t.mu.Unlock()
		m.CloseWithError(errors.New("the member is not connected"))
		if p != nil {
			t.Raft.ReportUnreachable(header.To)
			t.Raft.ReportSnapshot(header.To, raft.SnapshotFailure)
		}
		return
	}
	if !t.usesHawser(p) {
		if p != nil && p.snapshot != nil {
			p.snapshot.cancel()
			p.snapshot = &snapshotJob{p.snapshot.cancel, p.snapshot.ended} // Marks it as replaced.
		}
		t.mu.Unlock()
		t.http.SendSnapshot(m)
		return
	}
	defer t.mu.Unlock()
	t.startSnapshot(p, header, m)
}

// startSnapshot sends a snapshot over Hawser, on another goroutine. Requires the lock.
func (t *Transport) startSnapshot(p *peer, header hawser.Message, m outgoingSnapshot) {
	ctx, cancel := context.WithCancel(t.ctx)
	earlier, job := p.snapshot, &snapshotJob{cancel, make(chan struct{})}
	p.snapshot = job
	t.running.Add(1)
	go func() {
		defer t.running.Done()
		defer close(job.ended)
		defer cancel()
		if earlier != nil {
			earlier.cancel()
			<-earlier.ended
		}
		err := t.sendAndCount(ctx, &header, m)
		m.CloseWithError(err)
		t.mu.RLock()
		replaced := p.snapshot != job
		t.mu.RUnlock()
		// Raft would take the result for that of the later snapshot, and replace that one as well.
		if !replaced {
			t.reportSnapshot(header.To, err)
		}
	}()
}

// sendAndCount calls deliver, and records its result in the metrics and in the log.
func (t *Transport) sendAndCount(ctx context.Context, header *hawser.Message,
	m outgoingSnapshot) error {
	id, begin := types.ID(header.To).String(), time.Now()
	snapshotSendInflights.WithLabelValues(id).Inc()
	defer snapshotSendInflights.WithLabelValues(id).Dec()
	if err := t.deliver(ctx, header, m); err != nil {
		snapshotSendFailures.WithLabelValues(id).Inc()
		t.warnings.Warn("cannot send a snapshot", zap.String("to", id), zap.Error(err))
		return err
	}
	snapshotSend.WithLabelValues(id).Inc()
	snapshotSendSeconds.WithLabelValues(id).Observe(time.Since(begin).Seconds())
	return nil
}

// deliver returns when a member has installed a snapshot, or the reason why it has not.
func (t *Transport) deliver(ctx context.Context, header *hawser.Message, m outgoingSnapshot) error {
	encoded, size := encode(&m.Message), 8+m.TotalSize
	header.Snapshot, header.Context = nil, binary.BigEndian.AppendUint64(nil, uint64(size))
	prefix := binary.BigEndian.AppendUint64(nil, uint64(len(encoded)))
	file := io.MultiReader(bytes.NewReader(prefix), bytes.NewReader(encoded), m.ReadCloser)
	source := &countingSource{file: io.MultiReader(io.LimitReader(file, size-1), lastByte{file})}

	watched, cancel := context.WithCancel(ctx)
	exceeded := make(chan error, 1)
	go func() {
		exceeded <- t.watchSnapshot(watched, header.To, source, size)
		cancel()
	}()
	err := t.node.SendSnapshotEnvelope(watched, &hawser.Envelope{Node: header.To, Message: *header},
		source, size)
	if err == nil {
		err = t.awaitInstallation(watched, header.To, snapshotIndex(&m.Message))
	}
	cancel()
	switch limit := <-exceeded; {
	case err == nil:
		return nil
	case limit != nil:
		return limit
	case t.ctx.Err() != nil:
		return errors.New("this member stops")
	case ctx.Err() != nil:
		return errors.New("the member was removed, or gets a later snapshot")
	}
	return err
}

// watchSnapshot returns the limit that a snapshot has exceeded, or nil when ctx has ended.
func (t *Transport) watchSnapshot(ctx context.Context, to uint64, source *countingSource,
	size int64) error {
	connected, advanced, read := time.Now(), time.Now(), int64(0)
	installLimit := snapshotInstallLimit + time.Duration(size/slowDiskBytesPerSecond)*time.Second
	for sleepUnlessEnded(ctx, snapshotCheckInterval) {
		if _, accepted := t.sender(to); accepted && t.node.Connected(to) {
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
func (t *Transport) awaitInstallation(ctx context.Context, to, index uint64) error {
	request := binary.BigEndian.AppendUint64(nil, index)
	for missed := false; ; {
		response, err := t.node.Call(ctx, to, installedEndpoint, request)
		var failed *hawser.CallError
		isCallError := errors.As(err, &failed)
		switch {
		case isCallError && failed.Status == hawser.UnknownEndpoint:
			return nil // Members of earlier versions report only that they have the file.
		case isCallError && (failed.Status == hawser.Unavailable || failed.Status == hawser.NotSent):
			// watchSnapshot ends the wait if the member stays away.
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

func (t *Transport) reportSnapshot(to uint64, err error) {
	if err == nil {
		t.Raft.ReportSnapshot(to, raft.SnapshotFinish)
	} else {
		t.Raft.ReportSnapshot(to, raft.SnapshotFailure)
	}
}
