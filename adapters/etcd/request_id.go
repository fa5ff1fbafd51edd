package rafthttp

import "encoding/binary"

// The bits of a protobuf tag that have the type of a field, and the type of a nested message.
const typeMask, typeBytes = 7, 2

// isLeaseCheckpoint returns true if an encoded InternalRaftRequest has lease_checkpoint. Fields are in
// the order of their numbers, so that one precedes the header.
func isLeaseCheckpoint(data []byte) bool {
	const checkpointTag = 11<<3 | typeBytes
	return len(data) > 0 && data[0] == checkpointTag
}

// requestIDOf returns header.ID of an encoded InternalRaftRequest, or 0 for other data. The package
// of that message and its library for protobuf depend on the version of etcd.
func requestIDOf(data []byte) uint64 {
	const headerTag, idTag = 100<<3 | typeBytes, 1 << 3
	next := func() uint64 {
		number, size := binary.Uvarint(data)
		if size > 0 {
			data = data[size:]
		}
		return number
	}
	for tag := next(); tag&typeMask == typeBytes; tag = next() {
		size := next()
		if tag == headerTag && next() == idTag {
			return next()
		}
		if size > uint64(len(data)) {
			break
		}
		data = data[size:]
	}
	return 0
}
