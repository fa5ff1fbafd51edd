package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"log"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// machine is a state machine that records the numbers of its entries.
type machine struct {
	mutex      sync.Mutex
	history    []uint64 // Elements never change.
	ballastMiB atomic.Uint64
}

func (m *machine) numbers() []uint64 {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	return m.history
}

// extensionsOf returns the Log.Extensions of an entry. One of 16 entries has some.
func extensionsOf(entry []byte) []byte {
	if isMeasured || len(entry) < numberBytes || entry[0]%16 != 0 {
		return nil
	}
	return entry[:min(len(entry), int(entry[0]))]
}

func (m *machine) Apply(entry *raft.Log) any {
	var number uint64
	if !isMeasured && bytes.Equal(entry.Extensions, extensionsOf(entry.Data)) {
		number = numberOf(entry.Data)
	}
	if fieldsFile != nil {
		must(fmt.Fprintf(fieldsFile, "%d Term=%d Type=%d AppendedAt=%d Extensions=%x Data=%d\n", entry.Index,
			entry.Term, entry.Type, entry.AppendedAt.UnixNano(), entry.Extensions, number))
	}
	m.mutex.Lock()
	defer m.mutex.Unlock()
	m.history = append(m.history, number)
	return nil
}

// StoreConfiguration implements raft.ConfigurationStore.
func (m *machine) StoreConfiguration(index uint64, configuration raft.Configuration) {
	if fieldsFile != nil {
		must(fmt.Fprintln(fieldsFile, index, configuration.Servers))
	}
}

func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	return snapshot{m.numbers(), m.ballastMiB.Load()}, nil
}

// Restore ends the process if the snapshot is damaged.
func (m *machine) Restore(source io.ReadCloser) error {
	var header snapshotHeader
	check(binary.Read(source, binary.LittleEndian, &header))
	history := make([]uint64, header.Entries)
	check(binary.Read(source, binary.LittleEndian, history))
	if !isMeasured {
		checkBallast(source, header.BallastMiB)
	}
	m.mutex.Lock()
	defer m.mutex.Unlock()
	m.history = history
	return nil
}

func checkBallast(source io.Reader, ballastMiB uint64) {
	ballast := make([]byte, mib)
	for i := range ballastMiB {
		if _, err := io.ReadFull(source, ballast); err != nil || numberOf(ballast) != i+1 {
			log.Fatalf("MiB %d of a snapshot is damaged (%v)", i+1, err)
		}
	}
	if must(io.Copy(io.Discard, source)) != 0 {
		log.Fatal("a snapshot is too long")
	}
}

type snapshotHeader struct{ Entries, BallastMiB uint64 }

type snapshot struct {
	history    []uint64
	ballastMiB uint64
}

func (s snapshot) Persist(sink raft.SnapshotSink) error {
	check(binary.Write(sink, binary.LittleEndian, snapshotHeader{uint64(len(s.history)), s.ballastMiB}))
	check(binary.Write(sink, binary.LittleEndian, s.history))
	for i := range s.ballastMiB {
		must(sink.Write(entryOf(i+1, mib)))
	}
	return sink.Close()
}

func (snapshot) Release() {}
