package hawser

// #include "hawser/adapters/c/hawser.h"
import "C"

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"syscall"
	"time"
	"unsafe"
)

// ErrContentBroken is the error of Request.File if the rest of the content will not arrive.
var ErrContentBroken = errors.New("hawser: the content is incomplete, because its call has ended")

// ContentTimeouts limit a call with content. 0 means no limit, except that the peer can be away
// for only a minute. The call ends with DeadlineExceeded.
type ContentTimeouts struct {
	// Stall is the time in which no content moves, because of the source, the network or the
	// reader. It also limits how long the peer waits for content from a caller that has gone.
	Stall time.Duration
	// Response is the time for the response after the peer has all content.
	Response time.Duration
}

// CallWithContent sends a request and everything that content provides, and waits for the response.
// The content can have any size, is Request.File at the peer, and continues after a lost link. It
// is read like the data of SendSnapshot.
//
// One of the peer's Handler.ContentEndpoints reads the content while it arrives, and can send a
// response of at most 1 MiB. For one of its Handler.Endpoints, and if the request has more than
// 1 MiB, the content goes through a file in the peer's snapshot_directory. Only one such call can
// be made to a node at a time.
func (n *Node) CallWithContent(ctx context.Context, node uint64, endpoint string, request []byte,
	content io.Reader, timeouts ContentTimeouts) ([]byte, error) {
	call, err := n.callWithContent(ctx, &contentCall{node, endpoint, request, unknownSize, timeouts},
		content)
	if err != nil {
		return nil, err
	}
	return call.Response, call.Err
}

// CallWithData is CallWithContent without timeouts, for exactly size bytes. Like io.CopyN, it reads
// nothing after them, and fails if there are fewer. If the transfer of the data fails, the error is
// a *SnapshotError instead of a *CallError.
func (n *Node) CallWithData(ctx context.Context, node uint64, endpoint string, request []byte,
	data io.Reader, size int64) ([]byte, error) {
	if size < 0 {
		return nil, errNegativeSize(size)
	}
	call, err := n.callWithContent(ctx, &contentCall{node, endpoint, request, size, ContentTimeouts{}},
		data)
	if err != nil {
		return nil, err
	}
	if failed, ok := call.Err.(*CallError); ok && call.contentLost {
		// The text has the form that the library gives to the error of a snapshot.
		status := strings.ReplaceAll(failed.Status.String(), " ", "_")
		return nil, &SnapshotError{status + ": " + failed.Text}
	}
	return call.Response, call.Err
}

// contentCall has the arguments of hawser_call_with_content.
type contentCall struct {
	node     uint64
	endpoint string
	request  []byte
	size     int64
	timeouts ContentTimeouts
}

// callWithContent returns a call that has ended, or the reason for which it has given up the call.
func (n *Node) callWithContent(ctx context.Context, c *contentCall, content io.Reader,
) (*Call, error) {
	if err := n.checkRequest(c.endpoint, len(c.request)); err != nil {
		return nil, err
	}
	if c.timeouts.Stall < 0 || c.timeouts.Response < 0 {
		return nil, errNegativeTimeout()
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	source, readEnd, err := newPipeSource()
	if err != nil {
		return nil, err
	}
	call := n.startContentCall(c, readEnd)
	go source.feed(content, c.size)
	defer source.stop()
	select {
	case <-call.Done:
		return call, nil
	case err = <-source.unreadable:
	case <-ctx.Done():
		err = ctx.Err()
	}
	call.Cancel()
	return nil, err
}

// startContentCall passes a call to the library, which reads its content from a descriptor.
func (n *Node) startContentCall(c *contentCall, descriptor int) *Call {
	b := newBuffer(requestOffset(c.endpoint) + padded(len(c.request)))
	defer b.free()
	call, tag := n.newCall()
	header := b.addCall(c.node, tag, c.endpoint, c.request, Bulk, c.timeouts.Response)
	result := C.hawser_call_with_content(n.c, unsafe.Pointer(header), C.int(descriptor),
		C.int64_t(c.size), C.uint32_t(toMilliseconds(c.timeouts.Stall)))
	if err := errorOf(C.uint16_t(result)); err != nil {
		n.failCall(tag, err)
	}
	call.id = header.id
	return call
}

// handleContentCall passes a request with content to the function of its endpoint.
func (n *Node) handleContentCall(endpoint []byte, r *Request) {
	descriptor := int(C.hawser_open_content(n.c, r.id))
	if descriptor < 0 {
		r.Fail(ServerError, "the content cannot be opened")
		return
	}
	handle := n.handler.ContentEndpoints[string(endpoint)]
	if handle == nil {
		r.File = os.NewFile(uintptr(descriptor), "content")
		n.handleRequest(endpoint, r)
		return
	}
	// Closing the file interrupts a Read only if the descriptor does not block.
	err := syscall.SetNonblock(descriptor, true)
	r.File = &contentReader{file: os.NewFile(uintptr(descriptor), "content")}
	if err != nil {
		r.Fail(ServerError, "the content cannot be opened: "+err.Error())
		return
	}
	handle(r)
}

// contentReader reads the descriptor of hawser_open_content, which reports an error only once.
type contentReader struct {
	file *os.File
	err  error
}

func (r *contentReader) Read(to []byte) (bytes int, err error) {
	if r.err == nil {
		bytes, r.err = r.file.Read(to)
	}
	if errors.Is(r.err, syscall.ECONNRESET) {
		r.err = ErrContentBroken
	}
	return bytes, r.err
}

func (r *contentReader) Close() error { return r.file.Close() }
