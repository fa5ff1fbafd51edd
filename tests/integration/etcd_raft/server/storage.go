package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// The kinds of changes. A record in the file has pairs of a kind and its argument.
const (
	appendEntry     = "entry"
	setHardState    = "state"
	installSnapshot = "install"
	createSnapshot  = "create"
	compactLog      = "compact"
)

// A storage is a MemoryStorage that outlasts its process: it appends each change to a file, and
// replays that file when it is opened. It does not sync, because the tests end only processes.
type storage struct {
	*raft.MemoryStorage
	file *bufio.Writer
}

func openStorage(path string) (*storage, error) {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	// The server of a killed node can still be handling its last request.
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX); err != nil {
		return nil, err
	}
	s := &storage{MemoryStorage: raft.NewMemoryStorage(), file: bufio.NewWriter(file)}
	for input := bufio.NewReader(file); ; {
		changes, err := readRecord(input)
		if errors.Is(err, io.EOF) {
			return s, nil
		}
		if err != nil {
			return nil, err
		}
		if err := s.applyAll(changes); err != nil {
			return nil, err
		}
	}
}

// saveReady stores the snapshot, the entries and the state of a Ready.
func (s *storage) saveReady(ready raft.Ready) error {
	var changes record
	if !raft.IsEmptySnap(ready.Snapshot) {
		changes = append(changes, []byte(installSnapshot), messageField(&ready.Snapshot))
	}
	for i := range ready.Entries {
		changes = append(changes, []byte(appendEntry), messageField(&ready.Entries[i]))
	}
	if !raft.IsEmptyHardState(ready.HardState) {
		changes = append(changes, []byte(setHardState), messageField(&ready.HardState))
	}
	return s.save(changes)
}

func (s *storage) save(changes record) error {
	if len(changes) == 0 {
		return nil
	}
	if err := s.applyAll(changes); err != nil {
		return err
	}
	return writeRecord(s.file, changes)
}

func (s *storage) applyAll(changes record) error {
	for i := 0; i < len(changes); i += 2 {
		if err := s.apply(string(changes[i]), changes[i+1]); err != nil {
			return fmt.Errorf("%s: %w", changes[i], err)
		}
	}
	return nil
}

func (s *storage) apply(kind string, argument []byte) error {
	switch kind {
	case appendEntry:
		var entry raftpb.Entry
		if err := entry.Unmarshal(argument); err != nil {
			return err
		}
		return s.Append([]raftpb.Entry{entry})
	case setHardState:
		var state raftpb.HardState
		if err := state.Unmarshal(argument); err != nil {
			return err
		}
		return s.SetHardState(state)
	case installSnapshot:
		var snapshot raftpb.Snapshot
		if err := snapshot.Unmarshal(argument); err != nil {
			return err
		}
		return s.ApplySnapshot(snapshot)
	case createSnapshot:
		var snapshot raftpb.Snapshot
		if err := snapshot.Unmarshal(argument); err != nil {
			return err
		}
		_, err := s.CreateSnapshot(snapshot.Metadata.Index, &snapshot.Metadata.ConfState, snapshot.Data)
		return err
	case compactLog:
		return s.Compact(numberIn(argument))
	}
	return errors.New("unknown change")
}
