//go:build !go1.21

package hawser

import "log"

// Debian 12 builds etcd with Go 1.19, which has no slog.
type logger = *log.Logger

func writeLog(to logger, _ uint64, text string) {
	if to == nil {
		to = log.Default()
	}
	to.Print("hawser: ", text)
}
