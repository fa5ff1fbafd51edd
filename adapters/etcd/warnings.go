package rafthttp

import (
	"fmt"
	"os"
	"regexp"
	"sync"
	"time"

	"go.uber.org/zap"
)

// How often a warning about a lasting problem is repeated.
const warningInterval = 10 * time.Second

// How many reasons for one warning are written within warningInterval. They can come from the network.
const reasonsMax = 16

// portsAndTimes matches what differs between the errors of one problem.
var portsAndTimes = regexp.MustCompile(`:\d+`)

// warningKey is a message with its subject, and the reason for it.
type warningKey struct{ topic, reason string }

// reasonIn returns the member and the error that the fields of a warning name.
func reasonIn(fields []zap.Field) (reason string) {
	for _, field := range fields {
		if field.Key == "error" || field.Key == "remote-peer-id" {
			reason += fmt.Sprintln(field.String, field.Interface)
		}
	}
	return portsAndTimes.ReplaceAllString(reason, "")
}

// warnings writes warnings to etcd's log.
type warnings struct {
	*zap.Logger

	mu      sync.Mutex
	written map[warningKey]time.Time
}

// newWarnings accepts nil, which etcd 3.4 passes unless it has the flag --logger=zap.
func newWarnings(to *zap.Logger) *warnings {
	if to == nil {
		to = defaultLogger()
	}
	return &warnings{Logger: to, written: make(map[warningKey]time.Time)}
}

// limited writes a warning, unless it has written the same message about the same subject for the same
// reason within warningInterval. Neither the message nor the subject may come from the network.
func (w *warnings) limited(message, subject string, fields ...zap.Field) {
	key, reasons := warningKey{message + "\n" + subject, reasonIn(fields)}, 0
	w.mu.Lock()
	for other, when := range w.written {
		if time.Since(when) >= warningInterval {
			delete(w.written, other)
		} else if other.topic == key.topic {
			reasons++
		}
	}
	isDue := w.written[key].IsZero() && reasons < reasonsMax
	if isDue {
		w.written[key] = time.Now()
	}
	w.mu.Unlock()
	if isDue {
		w.WithOptions(zap.AddCallerSkip(1)).Warn(message, fields...)
	}
}

// checkRemoval logs the error of a removal of files, which keep their space on the disk.
func (w *warnings) checkRemoval(err error) {
	if err != nil && !os.IsNotExist(err) {
		w.limited("cannot remove a received snapshot", "", zap.Error(err))
	}
}
