package rafthttp

// Gives Hawser's lines to etcd's logger. overlay.py puts this file in the place of the log*.go of
// Hawser's Go module, whose logger has no levels before Go 1.21.

import (
	"go.uber.org/zap"
)

type logger = *zap.Logger

// writeLog writes a line of Hawser, unless there is no logger.
func writeLog(to logger, level uint64, text string) {
	if to == nil {
		return
	}
	write := to.Info
	switch level {
	case logLevelWarning:
		write = to.Warn
	case logLevelError:
		write = to.Error
	}
	write(text, zap.String("component", "hawser"))
}
