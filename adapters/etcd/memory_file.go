package rafthttp

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// memoryFile is a file that has a path but is in no directory. Nothing can delete it, it needs no
// space on a disk, and it ends with the process.
type memoryFile struct{ file *os.File }

func newMemoryFile(content []byte) (*memoryFile, error) {
	descriptor, err := unix.MemfdCreate("hawser", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("memfd_create", err)
	}
	file := os.NewFile(uintptr(descriptor), "a file in memory")
	if err = file.Chmod(0600); err == nil {
		_, err = file.Write(content)
	}
	if err != nil {
		file.Close()
		return nil, err
	}
	return &memoryFile{file}, nil
}

func (f *memoryFile) path() string { return fmt.Sprintf("/proc/self/fd/%d", f.file.Fd()) }

// replace changes the content in one step, so that no reader sees a part of it. Fails after close.
func (f *memoryFile) replace(content []byte) error {
	other, err := newMemoryFile(content)
	if err != nil {
		return err
	}
	defer other.close()
	err = unix.Dup3(int(other.file.Fd()), int(f.file.Fd()), unix.O_CLOEXEC)
	return os.NewSyscallError("dup3", err)
}

// close frees the file. f can be nil.
func (f *memoryFile) close() {
	if f != nil {
		f.file.Close()
	}
}
