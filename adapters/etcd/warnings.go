package rafthttp

import (
	"sync"
	"time"

	"go.uber.org/zap"
)

// How often a warning about a lasting problem is repeated.
const warningInterval = 10 * time.Second

// warnings writes warnings to etcd's log.
type warnings struct {
	*zap.Logger

	mu      sync.Mutex
	written map[string]time.Time // When, by message and subject.
}

// newWarnings accepts nil, which etcd 3.4 passes unless it has the flag --logger=zap.
func newWarnings(to *zap.Logger) *warnings {
	if to == nil {
		to = defaultLogger()
	}
	return &warnings{Logger: to, written: make(map[string]time.Time)}
}

// limited writes a warning, unless it has written the same message about the same subject within
// warningInterval. Neither of the two may come from the network.
func (w *warnings) limited(message, subject string, fields ...zap.Field) {
	key := message + "\n" + subject
	w.mu.Lock()
	for other, when := range w.written {
		if time.Since(when) >= warningInterval {
			delete(w.written, other)
		}
	}
	_, repeated := w.written[key]
	if !repeated {
		w.written[key] = time.Now()
	}
	w.mu.Unlock()
	if !repeated {
		w.WithOptions(zap.AddCallerSkip(1)).Warn(message, fields...)
	}
}
