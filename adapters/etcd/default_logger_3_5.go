package rafthttp

import "go.uber.org/zap"

// defaultLogger returns the logger for a Transport that has none. Since etcd 3.5, that means no log.
func defaultLogger() *zap.Logger { return zap.NewNop() }
