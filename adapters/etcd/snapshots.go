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
	"os"
	"time"

	"go.etcd.io/etcd/pkg/types"
	"go.etcd.io/etcd/raft"

	"go.uber.org/zap"

	"hawser"
)

// SendSnapshot sends a snapshot of any size. Other messages overtake it. It ends an earlier snapshot to the member.
func (t *Transport) SendSnapshot(m outgoingSnapshot) {
	header := toHawser(&m.Message)
	t.mu.Lock()
	p := t.peers[types.ID(header.To)]
	if p == nil || p.cut || t.paused {
		t.mu.Unlock()
		m.CloseWithError(errors.New("the member is not connected"))
		if p != nil {
			t.Raft.ReportUnreachable(header.To)
			t.Raft.ReportSnapshot(header.To, raft.SnapshotFailure)
		}
		return
	}
	defer t.mu.Unlock()
	ctx, cancel := context.WithCancel(t.ctx)
	endEarlier, ended := p.endSnapshot, make(chan struct{})
	p.endSnapshot = func() { cancel(); <-ended }
	t.running.Add(1)
	go func() {
		defer t.running.Done()
		defer close(ended)
		defer cancel()
		if endEarlier != nil {
			endEarlier()
		}
		err := t.sendFile(ctx, &header, m)
		m.CloseWithError(err)
		t.reportSnapshot(header.To, err)
	}()
}

// sendFile returns when a member has stored the file of a snapshot.
func (t *Transport) sendFile(ctx context.Context, header *hawser.Message, m outgoingSnapshot) error {
	id, begin := types.ID(header.To).String(), time.Now()
	snapshotsSending.WithLabelValues(id).Inc()
	defer snapshotsSending.WithLabelValues(id).Dec()
	encoded, size := encode(&m.Message), 8+m.TotalSize
	header.Snapshot, header.Context = nil, binary.BigEndian.AppendUint64(nil, uint64(size))
	file := io.MultiReader(bytes.NewReader(binary.BigEndian.AppendUint64(nil, uint64(len(encoded)))),
		bytes.NewReader(encoded), m.ReadCloser)
	err := t.node.SendSnapshot(ctx, header.To, 0, header, io.MultiReader(io.LimitReader(file, size-1), lastByte{file}), size)
	if err == nil {
		snapshotsSent.WithLabelValues(id).Inc()
		snapshotSendSeconds.WithLabelValues(id).Observe(time.Since(begin).Seconds())
		return nil
	}
	snapshotsNotSent.WithLabelValues(id).Inc()
	if t.Logger != nil {
		t.Logger.Warn("cannot send a snapshot", zap.String("to", id), zap.Error(err))
	}
	return err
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

func (t *Transport) onSnapshot(from, _ uint64, m *hawser.Message, path string) {
	if _, accepted := t.sender(from); !accepted {
		os.Remove(path)
		return
	}
	t.running.Add(1)
	go t.install(from, path, m.Context)
}

// install stores the database of a snapshot and passes the snapshot to Raft. `size` is the context of
// the message.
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

func (t *Transport) readSnapshot(path string, size []byte) (m message, err error) {
	file, err := os.Open(path)
	if err != nil {
		return m, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return m, err
	}
	// Version 0.1 does not send the size.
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
	encoded := make([]byte, bytes)
	if _, err = io.ReadFull(file, encoded); err != nil {
		return m, err
	}
	if m, err = decode(encoded); err != nil {
		return m, err
	}
	_, err = t.Snapshotter.SaveDBFrom(file, snapshotIndex(&m))
	return m, err
}
