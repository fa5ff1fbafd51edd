package rafthttp

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"go.uber.org/zap"
)

func TestEachNewReasonIsLoggedUpToLimit(t *testing.T) {
	m := startMember(t, 1, loopbackHost)
	warn := func(member, reason string) {
		m.node.warnings.limited("a problem", "", zap.String("remote-peer-id", member), zap.Error(errors.New(reason)))
	}
	warn("2", "127.0.0.1:4000: status 403")
	warn("2", "127.0.0.1:4001: status 403")
	warn("2", "127.0.0.1:4002: status 502")
	warn("3", "127.0.0.1:4003: status 502")
	if m.warnings("a problem") != 3 {
		t.Errorf("the log has %v", m.log.All())
	}
	for i := 0; i < 100; i++ {
		warn(fmt.Sprint(i), "refused")
	}
	if count := m.warnings("a problem"); count > 20 {
		t.Errorf("the log has %d lines", count)
	}
}

func TestSnapshotThatCannotBeRemovedIsLogged(t *testing.T) {
	m, path := startMember(t, 1, loopbackHost), t.TempDir()
	check(t, os.Mkdir(filepath.Join(path, "obstacle"), 0700))
	if _, err := m.installer().readSnapshot(path, nil); err == nil || m.warnings("cannot remove") != 1 {
		t.Errorf("the result is %v, and the log has %v", err, m.log.All())
	}
}
