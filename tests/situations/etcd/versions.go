package main

// This file hides the differences between the versions of etcd.

import (
	"reflect"

	"go.etcd.io/etcd/pkg/types"
)

func (r *running) id() types.ID {
	if server, ok := any(r.Server).(interface{ MemberID() types.ID }); ok {
		return server.MemberID()
	}
	return any(r.Server).(interface{ ID() types.ID }).ID()
}

// applied returns a channel that is closed when all entries are applied that are committed now.
func (r *running) applied() <-chan struct{} {
	if server, ok := any(r.Server).(interface{ ApplyWaitCommit() <-chan struct{} }); ok {
		return server.ApplyWaitCommit()
	}
	return any(r.Server).(interface{ ApplyWait() <-chan struct{} }).ApplyWait()
}

// firstIndex returns the start of Raft's log. Later versions do not log when it changes.
func (r *running) firstIndex() uint64 {
	field := reflect.ValueOf(r.Server).Elem().FieldByName("r").FieldByName("raftStorage")
	storage := reflect.NewAt(field.Type().Elem(), field.UnsafePointer()).Interface()
	return must(storage.(interface{ FirstIndex() (uint64, error) }).FirstIndex())
}
