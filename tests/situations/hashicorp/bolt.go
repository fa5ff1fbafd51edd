//go:build bolt

package main

import (
	"path/filepath"

	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"
)

func init() {
	openDiskLog = func(directory string) raft.LogStore {
		store := must(boltdb.NewBoltStore(filepath.Join(directory, "raft.db")))
		return must(raft.NewLogCache(512, store))
	}
}
