package rafthttp

import "time"

// ConnReadTimeout and ConnWriteTimeout limit how long a connection of NewListener may be silent.
// etcd 3.4 needs constants.
const (
	ConnReadTimeout  = 5 * time.Second
	ConnWriteTimeout = 5 * time.Second
)
