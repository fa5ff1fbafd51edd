package main

import (
	"encoding/binary"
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

func (m *machine) Apply(entry *raft.Log) any {
	var number uint64
	if !isMeasured {
		number = numberOf(entry.Data)
	}
	m.mutex.Lock()
	defer m.mutex.Unlock()
	m.history = append(m.history, number)
	return nil
}

func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	return snapshot{m.numbers(), m.ballastMiB.Load()}, nil
}

// Restore ends the process if the snapshot is damaged.
func (m *machine) Restore(source io.ReadCloser) error {
	var count uint64
	check(binary.Read(source, binary.LittleEndian, &count))
	history := make([]uint64, count)
	check(binary.Read(source, binary.LittleEndian, history))
	ballast := make([]byte, mib)
	for number := uint64(1); !isMeasured; number++ {
		_, err := io.ReadFull(source, ballast)
		if err == io.EOF {
			break
		}
		if err != nil || numberOf(ballast) != number {
			log.Fatalf("MiB %d of a snapshot is damaged (%v)", number, err)
		}
	}
	m.mutex.Lock()
	defer m.mutex.Unlock()
	m.history = history
	return nil
}

type snapshot struct {
	history    []uint64
	ballastMiB uint64
}

func (s snapshot) Persist(sink raft.SnapshotSink) error {
	check(binary.Write(sink, binary.LittleEndian, uint64(len(s.history))))
	check(binary.Write(sink, binary.LittleEndian, s.history))
	for i := range s.ballastMiB {
		must(sink.Write(entryOf(i+1, mib)))
	}
	return sink.Close()
}

func (snapshot) Release() {}
