//go:build bolt

package main

import (
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"
)

func init() {
	openDiskLog = func(directory string) raft.LogStore {
		store := must(boltdb.NewBoltStore(filepath.Join(directory, "raft.db")))
		syncMs, _ := strconv.Atoi(os.Getenv("MEMBER_SYNC_MS"))
		return must(raft.NewLogCache(512, slowLog{store, time.Duration(syncMs) * time.Millisecond}))
	}
}

// slowLog adds a delay to each sync of new entries.
type slowLog struct {
	raft.LogStore
	delay time.Duration
}

func (l slowLog) StoreLogs(entries []*raft.Log) error {
	time.Sleep(l.delay)
	return l.LogStore.StoreLogs(entries)
}
