package rafthttp

import (
	"strings"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// plainWriter is a function of the logger that etcd 3.4 has without the flag --logger=zap.
type plainWriter func(...interface{})

func (write plainWriter) Write(line []byte) (int, error) {
	write(strings.TrimSpace(string(line)))
	return len(line), nil
}

// defaultLogger returns the logger for a Transport that has none. It writes where etcd's own does.
func defaultLogger() *zap.Logger {
	coreFor := func(level zapcore.Level, write plainWriter) zapcore.Core {
		return zapcore.NewCore(zapcore.NewConsoleEncoder(zapcore.EncoderConfig{MessageKey: "msg"}),
			zapcore.AddSync(write), zap.LevelEnablerFunc(func(l zapcore.Level) bool { return l == level }))
	}
	return zap.New(zapcore.NewTee(coreFor(zap.InfoLevel, plog.Info),
		coreFor(zap.WarnLevel, plog.Warning), coreFor(zap.ErrorLevel, plog.Error)))
}
