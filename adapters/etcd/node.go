package rafthttp

// #cgo LDFLAGS: -lhawser_c
// #include <stdlib.h>
// #include "hawser/adapters/c/hawser.h"
import "C"

import (
	"encoding/binary"
	"errors"
	"io"
	"io/ioutil"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"go.etcd.io/etcd/etcdserver/api/snap"
	"go.etcd.io/etcd/pkg/types"
	"go.etcd.io/etcd/raft/raftpb"

	"go.uber.org/zap"
)

const (
	messageBytes = unsafe.Sizeof(C.hawser_message{})
	entryBytes   = unsafe.Sizeof(C.hawser_entry{})
)

// node is the Hawser node of this member. All methods can be called by any goroutine, except that
// only one can receive.
type node struct {
	c         *C.hawser_node
	port      string
	directory string // Of received snapshots.

	mu        sync.Mutex
	snapshots map[uint64][]outgoing // By member, oldest first.
}

// outgoing is a snapshot that is being sent.
type outgoing struct {
	snap.Message
	since time.Time
}

// newNode creates the node of a transport. The environment variable HAWSER_OPTIONS can have further
// options, separated by spaces, such as "admin_address=127.0.0.1:7101".
func newNode(t *Transport) (*node, error) {
	n := &node{snapshots: make(map[uint64][]outgoing)}
	var err error
	if n.directory, err = ioutil.TempDir("", "hawser-snapshots-"); err != nil {
		return nil, err
	}
	lines := []string{
		"node_id=" + formatID(uint64(t.ID)),
		"cluster_id=" + t.ClusterID.String(),
		"listen_address=" + net.JoinHostPort(listenHost(t.URLs, hosts()), "0"),
		"snapshot_directory=" + n.directory,
	}
	if t.identity != nil {
		lines = append(lines, t.identity.options())
	} else {
		lines = append(lines, "allow_insecure_network=true")
	}
	lines = append(lines, strings.Fields(os.Getenv("HAWSER_OPTIONS"))...)
	options := C.CString(strings.Join(lines, "\n"))
	defer C.free(unsafe.Pointer(options))
	var reason [512]C.char
	if n.c = C.hawser_create(options, &reason[0], C.size_t(len(reason))); n.c == nil {
		return nil, errors.New("hawser: " + C.GoString(&reason[0]))
	}
	_, n.port, err = net.SplitHostPort(C.GoString(C.hawser_listen_address(n.c)))
	return n, err
}

// descriptor returns a file that is readable when the event loop has work.
func (n *node) descriptor() (*os.File, error) {
	fd, err := syscall.Dup(int(C.hawser_descriptor(n.c)))
	if err != nil {
		return nil, err
	}
	syscall.CloseOnExec(fd)
	// Go watches only descriptors that do not block.
	if err = syscall.SetNonblock(fd, true); err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), "hawser"), nil
}

// describe returns the state of the node and of its streams as JSON.
func (n *node) describe() []byte {
	for size := 64 * 1024; ; size *= 2 {
		text := make([]byte, size)
		bytes := int(C.hawser_describe(n.c, (*C.char)(unsafe.Pointer(&text[0])), C.size_t(size)))
		if bytes < size {
			return text[:bytes]
		}
	}
}

// stop waits up to 100 ms until the peers have what was sent, so that a leader that stops can pass on
// its role.
func (n *node) stop() { C.hawser_stop(n.c, 100) }

func (n *node) destroy() {
	C.hawser_destroy(n.c)
	os.RemoveAll(n.directory)
	for id := range n.snapshots {
		n.endSnapshots(id, errors.New("the transport has stopped"))
	}
}

// setPeer adds a peer or changes its addresses. Without addresses, only the peer connects.
func (n *node) setPeer(id types.ID, addresses string) {
	text := C.CString(addresses)
	defer C.free(unsafe.Pointer(text))
	C.hawser_set_peer(n.c, C.uint64_t(id), text, nil, 0)
}

func (n *node) removePeer(id types.ID) { C.hawser_remove_peer(n.c, C.uint64_t(id)) }

func (n *node) setRemoved(removed map[types.ID]bool) {
	ids := make([]C.uint64_t, 0, len(removed))
	for id := range removed {
		ids = append(ids, C.uint64_t(id))
	}
	C.hawser_set_removed(n.c, &ids[0], C.size_t(len(ids)))
}

func padded(bytes int) int { return (bytes + 7) / 8 * 8 }

func recordBytes(m *raftpb.Message) int {
	bytes := int(messageBytes) + padded(len(m.Context))
	for i := range m.Entries {
		bytes += int(entryBytes) + padded(len(m.Entries[i].Data))
	}
	if m.Type == raftpb.MsgSnap {
		snapshot := snapshotOf(m)
		bytes += padded(len(snapshot.Data)) + padded(snapshot.Metadata.Size())
	}
	return bytes
}

// writeRecord writes the record of a message to the beginning of buffer and returns its size.
func writeRecord(m *raftpb.Message, buffer []byte) int {
	header := (*C.hawser_message)(unsafe.Pointer(&buffer[0]))
	*header = C.hawser_message{
		_type: C.uint32_t(m.Type), to: C.uint64_t(m.To), from: C.uint64_t(m.From),
		term: C.uint64_t(m.Term), log_term: C.uint64_t(m.LogTerm), index: C.uint64_t(m.Index),
		commit: C.uint64_t(m.Commit), reject_hint: C.uint64_t(m.RejectHint),
		entries: C.uint32_t(len(m.Entries)), context_bytes: C.uint32_t(len(m.Context)),
	}
	if m.Reject {
		header.reject = 1
	}
	at := int(messageBytes)
	for i := range m.Entries {
		entry := &m.Entries[i]
		*(*C.hawser_entry)(unsafe.Pointer(&buffer[at])) = C.hawser_entry{
			term: C.uint64_t(entry.Term), index: C.uint64_t(entry.Index),
			_type: C.uint32_t(entry.Type), data_bytes: C.uint32_t(len(entry.Data)),
		}
		at += int(entryBytes)
		at += padded(copy(buffer[at:], entry.Data))
	}
	at += padded(copy(buffer[at:], m.Context))
	if m.Type == raftpb.MsgSnap {
		snapshot := snapshotOf(m)
		metadata, err := snapshot.Metadata.Marshal()
		if err != nil {
			panic(err) // Marshalling fails only for messages that Raft does not make.
		}
		header.metadata_bytes = C.uint32_t(len(metadata))
		header.snapshot_bytes = C.uint32_t(len(snapshot.Data))
		at += padded(copy(buffer[at:], metadata))
		at += padded(copy(buffer[at:], snapshot.Data))
	}
	header.record = C.hawser_record{bytes: C.uint32_t(at), kind: C.HAWSER_MESSAGE, node: C.uint64_t(m.To)}
	return at
}

var buffers = sync.Pool{New: func() interface{} { return new([]uint64) }}

// send sends messages, whose records have `bytes` bytes, with one call. Returns those that were
// refused.
func (n *node) send(msgs []raftpb.Message, bytes int) []raftpb.Message {
	words := buffers.Get().(*[]uint64)
	defer buffers.Put(words)
	if cap(*words) < bytes/8 {
		*words = make([]uint64, bytes/8, bytes/4)
	}
	buffer := unsafe.Slice((*byte)(unsafe.Pointer(&(*words)[:1][0])), bytes)
	at := 0
	for i := range msgs {
		at += writeRecord(&msgs[i], buffer[at:])
	}
	if C.hawser_send(n.c, unsafe.Pointer(&buffer[0]), C.size_t(bytes)) == 0 {
		return nil
	}
	var refused []raftpb.Message
	at = 0
	for i := range msgs {
		record := (*C.hawser_record)(unsafe.Pointer(&buffer[at]))
		if record.result != C.HAWSER_ACCEPTED {
			refused = append(refused, msgs[i])
		}
		at += int(record.bytes)
	}
	return refused
}

// sendSnapshot sends a snapshot as a file that consists of the size of the message, the message and
// the database. If it returns an error, there will be no event for the snapshot.
//
// The context of the message has the size of this file. Earlier builds neither send nor read it.
func (n *node) sendSnapshot(m snap.Message, logger *zap.Logger) error {
	message, err := m.Message.Marshal()
	if err != nil {
		panic(err) // Marshalling fails only for messages that Raft does not make.
	}
	var ends [2]int
	if err = syscall.Pipe2(ends[:], syscall.O_CLOEXEC); err != nil {
		return err
	}
	bytes := make([]byte, 8)
	binary.BigEndian.PutUint64(bytes, uint64(len(bytes))+uint64(m.TotalSize))
	header := m.Message
	setSnapshot(&header, raftpb.Snapshot{Metadata: snapshotOf(&header).Metadata})
	header.Context = bytes
	record := make([]byte, recordBytes(&header))
	writeRecord(&header, record)
	n.mu.Lock()
	n.snapshots[m.To] = append(n.snapshots[m.To], outgoing{m, time.Now()})
	n.mu.Unlock()
	snapshotsSending.WithLabelValues(types.ID(m.To).String()).Inc()
	if C.hawser_send_snapshot_bytes(n.c, unsafe.Pointer(&record[0]), C.int(ends[0]),
		C.uint64_t(binary.BigEndian.Uint64(bytes))) != 0 {
		panic("hawser: the record of a snapshot is malformed")
	}
	go func() {
		pipe := os.NewFile(uintptr(ends[1]), "snapshot")
		// If the pipe ends too early, the transfer fails at both members.
		defer pipe.Close()
		if err := writeSnapshot(pipe, message, &m); err != nil && logger != nil {
			logger.Warn("cannot read a snapshot for another member",
				zap.String("to", types.ID(m.To).String()), zap.Error(err))
		}
	}()
	return nil
}

// writeSnapshot writes the file of a snapshot. After an error, the file has another size than announced.
func writeSnapshot(pipe *os.File, message []byte, m *snap.Message) error {
	if err := binary.Write(pipe, binary.BigEndian, uint64(len(message))); err != nil {
		return err
	}
	if _, err := pipe.Write(message); err != nil {
		return err
	}
	bytes, err := io.Copy(pipe, m.ReadCloser)
	if err != nil && bytes+int64(len(message)) == m.TotalSize {
		pipe.Write([]byte{0})
	}
	return err
}

// endSnapshots reports the result of the oldest snapshot to a member, and of all if it failed.
func (n *node) endSnapshots(to uint64, err error) {
	n.mu.Lock()
	ended := n.snapshots[to]
	if err == nil && len(ended) > 1 {
		ended = ended[:1]
	}
	n.snapshots[to] = n.snapshots[to][len(ended):]
	n.mu.Unlock()
	id := types.ID(to).String()
	for _, m := range ended {
		snapshotsSending.WithLabelValues(id).Dec()
		if err != nil {
			snapshotsNotSent.WithLabelValues(id).Inc()
		} else {
			snapshotsSent.WithLabelValues(id).Inc()
			snapshotSendSeconds.WithLabelValues(id).Observe(time.Since(m.since).Seconds())
		}
		m.CloseWithError(err)
	}
}
