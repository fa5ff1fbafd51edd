package rafthttp

// Frees the space of an arrived snapshot while etcd copies it, so that the disk needs room for it only
// once. The file cannot be renamed, because its message precedes the database.

import (
	"io"
	"os"
	"syscall"
)

const (
	// shrinkStepBytes is how much is read between two steps.
	shrinkStepBytes = 16 << 20
	// punchHole is FALLOC_FL_PUNCH_HOLE with FALLOC_FL_KEEP_SIZE.
	punchHole = 0x02 | 0x01
)

// shrinkingFile reads a writable file once, and frees what it has read.
type shrinkingFile struct {
	file *os.File
	kept int // The bytes that were read since the last step.
}

func (f *shrinkingFile) Read(out []byte) (int, error) {
	count, err := f.file.Read(out)
	if f.kept += count; f.kept >= shrinkStepBytes {
		f.kept = 0
		if read, err := f.file.Seek(0, io.SeekCurrent); err == nil {
			// A file system without holes keeps the bytes until the file is closed.
			_ = syscall.Fallocate(int(f.file.Fd()), punchHole, 0, read)
		}
	}
	return count, err
}
