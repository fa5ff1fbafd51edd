package main

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
)

// store is hashicorp's store in memory, with a journal that survives the process. It syncs only with
// MEMBER_LOG=durable, because no situation ends the kernel.
type store struct {
	*raft.InmemStore
	journal    *os.File
	writing    sync.Mutex
	buffer     *bufio.Writer // Of journal. writing guards it.
	snapshots  raft.SnapshotStore
	raft       atomic.Pointer[raft.Raft]
	msPerEntry atomic.Uint64
}

// change is a record of the journal, which follows its length. It sets one group of fields.
type change struct {
	Entries []*raft.Log

	DeleteFrom, DeleteTo uint64

	Key, Value []byte

	NumberKey []byte
	Number    uint64
}

var msgpack codec.MsgpackHandle

func openStore(path string, snapshots raft.SnapshotStore) *store {
	s := &store{
		snapshots:  snapshots,
		InmemStore: raft.NewInmemStore(),
		journal:    must(os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)),
	}
	s.buffer = bufio.NewWriterSize(s.journal, mib)
	journal := must(os.ReadFile(path))
	rest := journal
	for len(rest) >= numberBytes {
		end := numberBytes + binary.LittleEndian.Uint64(rest)
		if end > uint64(len(rest)) {
			break // The process was killed while it wrote this record.
		}
		var c change
		check(codec.NewDecoderBytes(bytes.Clone(rest[numberBytes:end]), &msgpack).Decode(&c))
		check(s.apply(c))
		rest = rest[end:]
	}
	check(s.journal.Truncate(int64(len(journal) - len(rest))))
	return s
}

func (s *store) apply(c change) error {
	switch {
	case c.DeleteTo != 0:
		// Raft passes 0 for an empty log, after which InmemStore would report 2^64 - 1 as its end.
		return s.InmemStore.DeleteRange(max(c.DeleteFrom, 1), c.DeleteTo)
	case c.Key != nil:
		return s.InmemStore.Set(c.Key, c.Value)
	case c.NumberKey != nil:
		return s.InmemStore.SetUint64(c.NumberKey, c.Number)
	}
	return s.InmemStore.StoreLogs(c.Entries)
}

// byteCount is a writer that only counts.
type byteCount uint64

func (n *byteCount) Write(data []byte) (int, error) {
	*n += byteCount(len(data))
	return len(data), nil
}

// write adds a change to the journal without a copy of its large entries. Go cannot preempt a copy,
// so the garbage collector would stop the heartbeats until its end.
func (s *store) write(c change) {
	var length byteCount
	check(codec.NewEncoder(&length, &msgpack).Encode(c))
	s.writing.Lock()
	defer s.writing.Unlock()
	must(s.buffer.Write(binary.LittleEndian.AppendUint64(nil, uint64(length))))
	check(codec.NewEncoder(s.buffer, &msgpack).Encode(c))
	check(s.buffer.Flush())
}

func (s *store) record(c change) error {
	s.write(c)
	if isDurable {
		check(s.journal.Sync())
	}
	return s.apply(c)
}

// GetLog also knows the term of the entry with which the snapshot ends. Without it, a follower that
// has later entries of an earlier leader rejects each append, over any transport. A leader does not
// get this entry, because it could send it.
func (s *store) GetLog(index uint64, entry *raft.Log) error {
	err := s.InmemStore.GetLog(index, entry)
	if r := s.raft.Load(); err == nil || r == nil || r.State() != raft.Follower {
		return err
	}
	if newest := must(s.snapshots.List()); len(newest) > 0 && newest[0].Index == index {
		*entry = raft.Log{Index: index, Term: newest[0].Term, Type: raft.LogNoop}
		return nil
	}
	return err
}

func (s *store) StoreLog(entry *raft.Log) error { return s.StoreLogs([]*raft.Log{entry}) }

func (s *store) StoreLogs(entries []*raft.Log) error {
	for range entries {
		for waited := uint64(0); waited < s.msPerEntry.Load(); waited++ {
			time.Sleep(time.Millisecond)
		}
	}
	return s.record(change{Entries: entries})
}

func (s *store) DeleteRange(from, to uint64) error {
	return s.record(change{DeleteFrom: from, DeleteTo: to})
}

func (s *store) Set(key, value []byte) error { return s.record(change{Key: key, Value: value}) }

func (s *store) SetUint64(key []byte, number uint64) error {
	return s.record(change{NumberKey: key, Number: number})
}
