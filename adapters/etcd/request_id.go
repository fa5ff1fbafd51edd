package rafthttp

import "encoding/binary"

// requestIDOf returns header.ID of an encoded InternalRaftRequest, or 0 for other data. The package
// of that message and its library for protobuf depend on the version of etcd.
func requestIDOf(data []byte) uint64 {
	const (
		typeMask, typeBytes = 7, 2
		headerTag           = 100<<3 | typeBytes
		idTag               = 1 << 3
	)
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
