package hawser

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"syscall"
	"time"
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
	pipe       *os.File
	copied     chan struct{} // Closed when the reader is not used any more.
	unreadable chan error    // Receives the error of the reader.
	complete   atomic.Bool   // The pipe has received all data.
}

// newPipeSource returns a source, and the descriptor that the library reads and closes.
func newPipeSource() (s *pipeSource, readEnd int, err error) {
	var ends [2]int
	if err := syscall.Pipe2(ends[:], syscall.O_CLOEXEC); err != nil {
		return nil, 0, fmt.Errorf("hawser: %w", err)
	}
	// Closing the pipe interrupts a write only if the descriptor does not block.
	if err := syscall.SetNonblock(ends[1], true); err != nil {
		syscall.Close(ends[0])
		syscall.Close(ends[1])
		return nil, 0, fmt.Errorf("hawser: %w", err)
	}
	return &pipeSource{
		pipe:       os.NewFile(uintptr(ends[1]), "content"),
		copied:     make(chan struct{}),
		unreadable: make(chan error, 1),
	}, ends[0], nil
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

// copyToPipe writes all of data and closes the pipe. Returns only errors of the reader: a write
// fails if the transfer has ended, which has a result of its own.
func (s *pipeSource) copyToPipe(data io.Reader, size int64) error {
	if size != unknownSize {
		data = io.LimitReader(data, size)
	}
	segment := make([]byte, pipeWriteBytes)
	for total, hasEnded := int64(0), false; !hasEnded; {
		bytes, err := data.Read(segment)
		total += int64(bytes)
		hasEnded = err == io.EOF
		if hasEnded && total < size {
			return io.ErrUnexpectedEOF
		}
		// Bytes that come with an error are not sent, because they could complete the transfer.
		if err != nil && !hasEnded {
			return err
		}
		if _, err := s.pipe.Write(segment[:bytes]); err != nil {
			return nil
		}
	}
	s.complete.Store(true)
	s.pipe.Close()
	return nil
}

// stop ends feed. The transfer must have ended or been cancelled, because the library takes the end
// of the pipe for the end of the data.
func (s *pipeSource) stop() {
	s.pipe.Close()
	closesWithin(s.copied, stalledReadTime)
}
