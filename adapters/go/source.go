package hawser

// #include "hawser/adapters/c/hawser.h"
import "C"

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"time"
	"unsafe"
)

const (
	// stalledReadTime is how long a transfer that has ended waits for a running Read.
	stalledReadTime = 200 * time.Millisecond
	// pipeWriteBytes is large, because each write can wake the thread that reads the pipe.
	pipeWriteBytes = 256 << 10
	// unknownSize is the size of content that ends where its reader ends.
	unknownSize = -1
)

var errReaderExited = errors.New("the reader has called runtime.Goexit")

// pipeSource passes the bytes of an io.Reader to the library, which reads a descriptor. Each
// snapshot and each call with content has one.
type pipeSource struct {
	node       *Node
	id         C.uint64_t // Of the transfer.
	pipe       *os.File
	readEnd    int           // The library reads and closes it.
	copied     chan struct{} // Closed when the reader is not used any more.
	unreadable chan error    // Receives the error of the reader.
}

// newPipeSource returns a source, whose start must be called.
func newPipeSource(n *Node) (*pipeSource, error) {
	var ends [2]int
	if err := syscall.Pipe2(ends[:], syscall.O_CLOEXEC); err != nil {
		return nil, fmt.Errorf("hawser: %w", err)
	}
	// Closing the pipe interrupts a write only if the descriptor does not block.
	if err := syscall.SetNonblock(ends[1], true); err != nil {
		syscall.Close(ends[0])
		syscall.Close(ends[1])
		return nil, fmt.Errorf("hawser: %w", err)
	}
	return &pipeSource{
		node:       n,
		pipe:       os.NewFile(uintptr(ends[1]), "content"),
		readEnd:    ends[0],
		copied:     make(chan struct{}),
		unreadable: make(chan error, 1),
	}, nil
}

// start starts the transfer for the only record in a buffer. After an error, the source has ended.
func (s *pipeSource) start(b *buffer, stall time.Duration) error {
	var id C.uint64_t
	result := C.hawser_start_content(s.node.c, unsafe.Pointer(&b.words[0]), C.int(s.readEnd),
		C.uint32_t(toMilliseconds(stall)), &id)
	if err := errorOf(C.uint16_t(result)); err != nil {
		s.pipe.Close()
		return err
	}
	s.id = id
	return nil
}

// run feeds data to the transfer until ended is closed. If ctx ends or the reader fails before, it
// cancels the transfer, and returns the reason without waiting for the result.
func (s *pipeSource) run(ctx context.Context, data io.Reader, size int64, ended <-chan struct{},
) (err error) {
	go s.feed(data, size)
	defer s.stop()
	select {
	case <-ended:
		return nil
	case err = <-s.unreadable:
	case <-ctx.Done():
		err = ctx.Err()
	}
	s.node.cancel(s.id)
	return err
}

// feed copies data to the pipe, and reports an error of the reader.
func (s *pipeSource) feed(data io.Reader, size int64) {
	defer close(s.copied)
	err := errReaderExited
	defer func() {
		if err != nil {
			s.unreadable <- fmt.Errorf("hawser: the data cannot be read: %w", err)
		}
	}()
	err = s.copyToPipe(data, size)
}

// copyToPipe writes all of data and confirms its end. Returns only errors of the reader: a write
// fails if the transfer has ended, which has a result of its own.
func (s *pipeSource) copyToPipe(data io.Reader, size int64) error {
	if size != unknownSize {
		data = io.LimitReader(data, size)
	}
	segment := make([]byte, pipeWriteBytes)
	total := int64(0)
	for hasEnded := false; !hasEnded; {
		bytes, err := data.Read(segment)
		total += int64(bytes)
		hasEnded = err == io.EOF
		if hasEnded && total < size {
			return io.ErrUnexpectedEOF
		}
		if err != nil && !hasEnded {
			return err
		}
		if _, err := s.pipe.Write(segment[:bytes]); err != nil {
			return nil
		}
	}
	C.hawser_finish_content(s.node.c, s.id, C.uint64_t(total))
	s.pipe.Close()
	return nil
}

// stop ends feed.
func (s *pipeSource) stop() {
	s.pipe.Close()
	closesWithin(s.copied, stalledReadTime)
}
