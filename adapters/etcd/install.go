package rafthttp

// Installs the snapshots that have arrived, and reports the result to their senders.

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"sync"
	"time"

	"go.etcd.io/etcd/etcdserver/api/snap"
	"go.etcd.io/etcd/pkg/types"

	"go.uber.org/zap"

	"hawser"
)

// installedEndpoint reports what has become of the last snapshot from the caller. The request is
// the index of the snapshot, in 8 bytes. The call fails if the installation has failed.
const installedEndpoint = "etcd.installed"

// The responses of installedEndpoint.
const (
	snapshotInstalled  = "installed"
	snapshotInstalling = "installing"
	snapshotMissing    = "missing"
)

// installation is the state of a snapshot that has arrived.
type installation struct {
	index uint64
	ended bool
	err   error
}

// installer stores the snapshots that arrive over Hawser. Any goroutine can use it.
type installer struct {
	node        *localNode
	peers       *peerTable
	snapshotter *snap.Snapshotter

	mu   sync.Mutex
	last map[uint64]*installation // By sender.
}

func (i *installer) onSnapshot(e *hawser.Envelope, path string) {
	from, header := e.Node, &e.Message
	m, err := fromHawser(header)
	if !i.peers.senderState(from).isAccepted() || e.Group != 0 || err != nil || !isSnapshot(&m) {
		i.node.warnings.checkRemoval(os.Remove(path))
		return
	}
	state := &installation{index: snapshotIndex(&m)}
	i.mu.Lock()
	i.last[from] = state
	i.mu.Unlock()
	i.node.spawn(func() {
		err := i.install(from, path, header.Context)
		i.mu.Lock()
		defer i.mu.Unlock()
		state.ended, state.err = true, err
	})
}

// onInstalledCall handles a call of installedEndpoint.
func (i *installer) onInstalledCall(r *hawser.Request) {
	if len(r.Data) != 8 {
		r.Fail(hawser.RequestError, "the request is not the index of a snapshot")
		return
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	switch state := i.last[r.From]; {
	case state == nil || state.index != binary.BigEndian.Uint64(r.Data):
		r.Respond([]byte(snapshotMissing))
	case !state.ended:
		r.Respond([]byte(snapshotInstalling))
	case state.err != nil:
		r.Fail(hawser.ServerError, state.err.Error())
	default:
		r.Respond([]byte(snapshotInstalled))
	}
}

// install stores the database of a snapshot and passes the snapshot to Raft. `size` is the context
// of the message.
func (i *installer) install(from uint64, path string, size []byte) error {
	id, begin := types.ID(from).String(), time.Now()
	inflight := snapshotReceiveInflights.WithLabelValues(id)
	inflight.Inc()
	defer inflight.Dec()
	m, err := i.readSnapshot(path, size)
	if err == nil {
		err = i.node.raft.Process(i.node.ctx, m)
	}
	if err != nil {
		snapshotReceiveFailures.WithLabelValues(id).Inc()
		i.node.warnings.Warn("cannot install a snapshot", zap.String("from", id), zap.Error(err))
		return err
	}
	snapshotReceive.WithLabelValues(id).Inc()
	snapshotReceiveSeconds.WithLabelValues(id).Observe(time.Since(begin).Seconds())
	return nil
}

// readSnapshot stores the database in the file of a snapshot, and deletes the file.
func (i *installer) readSnapshot(path string, size []byte) (m message, err error) {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	i.node.warnings.checkRemoval(os.Remove(path)) // The file exists until it is closed, or the process is killed.
	if err != nil {
		return m, err
	}
	defer file.Close()
	if i.snapshotter == nil {
		return m, errors.New("the transport has no Snapshotter")
	}
	info, err := file.Stat()
	if err != nil {
		return m, err
	}
	if len(size) != 8 {
		return m, errors.New("the message lacks the size of the snapshot")
	}
	if binary.BigEndian.Uint64(size) != uint64(info.Size()) {
		return m, fmt.Errorf("the snapshot has %d instead of %d bytes", info.Size(),
			binary.BigEndian.Uint64(size))
	}
	if m, err = readSnapshotMessage(file, info.Size()); err != nil {
		return m, err
	}
	_, err = i.snapshotter.SaveDBFrom(readerUntil{i.node.ctx, &shrinkingFile{file: file}}, snapshotIndex(&m))
	return m, err
}

// readSnapshotMessage reads the message at the beginning of the file of a snapshot.
func readSnapshotMessage(file io.Reader, fileBytes int64) (m message, err error) {
	var bytes uint64
	if err = binary.Read(file, binary.BigEndian, &bytes); err != nil {
		return m, err
	}
	// Messages of protobuf are smaller than 2 GiB.
	if bytes > uint64(fileBytes) || bytes > math.MaxInt32 {
		return m, fmt.Errorf("the snapshot of %d bytes announces a message of %d bytes", fileBytes,
			bytes)
	}
	encoded := make([]byte, bytes)
	if _, err = io.ReadFull(file, encoded); err != nil {
		return m, err
	}
	if m, err = decode(encoded); err == nil && !isSnapshot(&m) {
		err = errors.New("the message in the file is not a snapshot")
	}
	return m, err
}

// readerUntil is a reader that fails when its context has ended.
type readerUntil struct {
	ctx  context.Context
	file io.Reader
}

func (r readerUntil) Read(out []byte) (int, error) {
	if r.ctx.Err() != nil {
		return 0, errors.New("the member stops")
	}
	return r.file.Read(out)
}
