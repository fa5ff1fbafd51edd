//go:build go1.21

package hawser

import (
	"context"
	"log/slog"
)

type logger = *slog.Logger

// writeLog writes a line of Hawser. The levels are 0 for information, 1 for warnings and 2 for errors.
func writeLog(to logger, level uint64, text string) {
	if to == nil {
		to = slog.Default()
	}
	levels := []slog.Level{slog.LevelInfo, slog.LevelWarn, slog.LevelError}
	to.Log(context.Background(), levels[level], text, "component", "hawser")
}
