package rafthttp

// #include "hawser/adapters/c/hawser.h"
import "C"

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"go.etcd.io/etcd/pkg/types"
	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"

	"go.uber.org/zap"
	"golang.org/x/sys/unix"
)

func formatID(id uint64) string { return strconv.FormatUint(id, 10) }

// loop runs Hawser's event loop when the network or a timer has an event. The goroutine that calls Send
// writes to the network itself. No thread waits inside Hawser, which would cost a wake-up of a thread
// for each message.
type loop struct {
	buffer    []uint64
	messages  chan raftpb.Message
	proposals chan raftpb.Message
}

// startLoop starts the goroutines that receive. Raft handles messages on other goroutines, because it
// may wait for the disk, and proposals may wait for a leader.
func (t *Transport) startLoop() error {
	t.loop = loop{buffer: make([]uint64, 8192), messages: make(chan raftpb.Message, queueLength),
		proposals: make(chan raftpb.Message, queueLength)}
	ctx, cancel := context.WithCancel(context.Background())
	for _, queue := range []chan raftpb.Message{t.loop.messages, t.loop.proposals} {
		t.running.Add(1)
		go t.process(ctx, queue)
	}
	descriptor, err := t.node.descriptor()
	if err != nil {
		cancel()
		return err
	}
	events, err := descriptor.SyscallConn()
	if err != nil {
		cancel()
		return err
	}
	t.running.Add(3)
	go t.observeRoundTrips()
	go func() {
		defer t.running.Done()
		events.Read(func(fd uintptr) bool {
			for t.receive() && isReadable(fd) {
			}
			return false // Waits for the next event, until the descriptor is closed.
		})
	}()
	go func() {
		defer t.running.Done()
		<-t.stopped
		descriptor.Close()
		cancel()
	}()
	return nil
}

// isReadable returns true if the event loop has more work. Go reports only changes of a descriptor.
func isReadable(fd uintptr) bool {
	fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
	ready, _ := unix.Poll(fds, 0)
	return ready > 0
}

// receive runs the event loop once without waiting. Returns false if the node has stopped.
func (t *Transport) receive() bool {
	buffer := t.loop.buffer
	bytes := C.hawser_receive(t.node.c, unsafe.Pointer(&buffer[0]), C.size_t(8*len(buffer)), 0)
	if bytes < C.HAWSER_BUSY {
		t.loop.buffer = make([]uint64, -bytes/8)
		return true
	}
	for at := 0; at < int(bytes); {
		record := (*C.hawser_record)(unsafe.Pointer(&buffer[at/8]))
		if record.kind == C.HAWSER_MESSAGE || record.kind == C.HAWSER_SNAPSHOT_FILE {
			t.onMessage(record)
		} else {
			t.onEvent((*C.hawser_event)(unsafe.Pointer(record)))
		}
		at += int(record.bytes)
	}
	return bytes != C.HAWSER_END
}

func (t *Transport) process(ctx context.Context, queue chan raftpb.Message) {
	defer t.running.Done()
	for {
		var m raftpb.Message
		select {
		case m = <-queue:
		case <-ctx.Done():
			return
		}
		if err := t.Raft.Process(ctx, m); err != nil && t.Logger != nil && ctx.Err() == nil {
			t.Logger.Debug("Raft refused a message", zap.String("type", m.Type.String()), zap.Error(err))
		}
	}
}

func (t *Transport) onMessage(record *C.hawser_record) {
	from := uint64(record.node)
	t.mu.RLock()
	p := t.peers[types.ID(from)]
	dropped := t.paused || (p != nil && p.cut)
	t.mu.RUnlock()
	m, err := readRecord(record)
	if record.kind == C.HAWSER_SNAPSHOT_FILE {
		path := string(snapshotOf(&m).Data)
		if dropped || err != nil {
			os.Remove(path)
			return
		}
		t.running.Add(1)
		go t.install(from, path, m.Context)
		return
	}
	if dropped || err != nil {
		return
	}
	if p != nil {
		p.received.Add(float64(record.bytes))
	}
	if m.Type != raftpb.MsgProp {
		select {
		case t.loop.messages <- m:
		case <-t.stopped:
		}
		return
	}
	select {
	case t.loop.proposals <- m:
	default: // There has been no leader for long. The client tries again.
		receivedFailures.WithLabelValues(types.ID(from).String()).Inc()
	}
}

// readRecord returns the message of a record, with memory of its own.
func readRecord(record *C.hawser_record) (raftpb.Message, error) {
	owned := append([]byte(nil), unsafe.Slice((*byte)(unsafe.Pointer(record)), int(record.bytes))...)
	header := (*C.hawser_message)(unsafe.Pointer(&owned[0]))
	m := raftpb.Message{
		Type: raftpb.MessageType(header._type), To: uint64(header.to), From: uint64(header.from),
		Term: uint64(header.term), LogTerm: uint64(header.log_term), Index: uint64(header.index),
		Commit: uint64(header.commit), Reject: header.reject != 0, RejectHint: uint64(header.reject_hint),
	}
	rest := owned[messageBytes:]
	take := func(bytes C.uint32_t) []byte {
		if bytes == 0 {
			return nil
		}
		taken := rest[:bytes:bytes]
		rest = rest[padded(int(bytes)):]
		return taken
	}
	if header.entries > 0 {
		m.Entries = make([]raftpb.Entry, header.entries)
	}
	for i := range m.Entries {
		entry := (*C.hawser_entry)(unsafe.Pointer(&rest[0]))
		rest = rest[entryBytes:]
		m.Entries[i] = raftpb.Entry{Term: uint64(entry.term), Index: uint64(entry.index),
			Type: raftpb.EntryType(entry._type), Data: take(entry.data_bytes)}
	}
	m.Context = take(header.context_bytes)
	if m.Type != raftpb.MsgSnap {
		return m, nil
	}
	metadata := take(header.metadata_bytes)
	snapshot := raftpb.Snapshot{Data: take(header.snapshot_bytes)}
	err := snapshot.Metadata.Unmarshal(metadata)
	setSnapshot(&m, snapshot)
	return m, err
}

// install stores the database of a snapshot and passes the snapshot to Raft. `size` is the context of
// the record.
func (t *Transport) install(from uint64, path string, size []byte) {
	defer t.running.Done()
	defer os.Remove(path)
	id, begin := types.ID(from).String(), time.Now()
	inflight := snapshotsReceiving.WithLabelValues(id)
	inflight.Inc()
	defer inflight.Dec()
	m, err := t.readSnapshot(path, size)
	if err == nil {
		err = t.Raft.Process(context.Background(), m)
	}
	if err == nil {
		snapshotsReceived.WithLabelValues(id).Inc()
		snapshotReceiveSeconds.WithLabelValues(id).Observe(time.Since(begin).Seconds())
		return
	}
	snapshotsNotReceived.WithLabelValues(id).Inc()
	if t.Logger != nil {
		t.Logger.Warn("cannot install a snapshot", zap.String("from", id), zap.Error(err))
	}
}

func (t *Transport) readSnapshot(path string, size []byte) (m raftpb.Message, err error) {
	file, err := os.Open(path)
	if err != nil {
		return m, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return m, err
	}
	// Earlier builds do not send the size.
	if len(size) == 8 && binary.BigEndian.Uint64(size) != uint64(info.Size()) {
		return m, fmt.Errorf("the snapshot has %d instead of %d bytes", info.Size(),
			binary.BigEndian.Uint64(size))
	}
	var bytes uint64
	if err = binary.Read(file, binary.BigEndian, &bytes); err != nil {
		return m, err
	}
	if bytes > uint64(info.Size()) {
		return m, errors.New("the snapshot is incomplete")
	}
	message := make([]byte, bytes)
	if _, err = io.ReadFull(file, message); err != nil {
		return m, err
	}
	if err = m.Unmarshal(message); err != nil {
		return m, err
	}
	_, err = t.Snapshotter.SaveDBFrom(file, snapshotOf(&m).Metadata.Index)
	return m, err
}

func (t *Transport) onEvent(event *C.hawser_event) {
	id := types.ID(event.record.node)
	text := C.GoStringN((*C.char)(unsafe.Pointer(uintptr(unsafe.Pointer(event))+unsafe.Sizeof(*event))),
		C.int(event.text_bytes))
	switch event.record.kind {
	case C.HAWSER_CONNECTED:
		t.setActive(id, time.Now())
	case C.HAWSER_DISCONNECTED:
		t.setActive(id, time.Time{})
	case C.HAWSER_UNREACHABLE:
		if event.snapshot != 0 {
			t.node.endSnapshots(uint64(id), errors.New(text))
		}
		t.reportLoss(uint64(id), event.snapshot != 0)
	case C.HAWSER_SNAPSHOT_HANDLED:
		t.node.endSnapshots(uint64(id), nil)
		t.Raft.ReportSnapshot(uint64(id), raft.SnapshotFinish)
	}
	t.mu.RLock()
	_, isPeer := t.peers[id]
	t.mu.RUnlock()
	// A peer that this member has removed is not a peer any more.
	if isPeer && strings.HasPrefix(text, "peer_removed") {
		select {
		case t.ErrorC <- errMemberRemoved:
		default: // The first error is enough.
		}
	}
}

// setActive records since when a member is connected, and looks for its address if it is not.
func (t *Transport) setActive(id types.ID, since time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.peers == nil {
		return
	}
	p, ok := t.peers[id]
	if !ok {
		if since.IsZero() {
			return
		}
		if t.Raft.IsIDRemoved(uint64(id)) {
			t.node.setPeer(id, "") // Only peers can be removed.
			t.disconnect(id)
			return
		}
		// A member of which this one has not heard yet can be the leader, and needs responses.
		p = newPeer(id)
		t.peers[id] = p
	}
	if since.IsZero() && p.urls == nil {
		delete(t.peers, id)
		return
	}
	if since.IsZero() && !p.activeSince.IsZero() {
		disconnectedPeers.WithLabelValues(t.ID.String(), id.String()).Inc()
	}
	if p.activeSince.IsZero() || since.IsZero() {
		p.activeSince = since
	}
	p.wake()
	gauge := activePeers.WithLabelValues(t.ID.String(), id.String())
	if since.IsZero() {
		gauge.Set(0)
	} else {
		gauge.Set(1)
	}
}
