package rafthttp

import "time"

const (
	// DefaultConnReadTimeout is the value of ConnReadTimeout without a flag of etcd.
	DefaultConnReadTimeout = 5 * time.Second
	// DefaultConnWriteTimeout is the value of ConnWriteTimeout without a flag of etcd.
	DefaultConnWriteTimeout = 5 * time.Second
)

// ConnReadTimeout and ConnWriteTimeout limit how long a connection of NewListener may be silent.
// The flags of etcd 3.5 change them.
var (
	ConnReadTimeout  = DefaultConnReadTimeout
	ConnWriteTimeout = DefaultConnWriteTimeout
)
