package hawser

// #include "hawser/adapters/c/hawser.h"
import "C"

import (
	"context"
	"errors"
	"io"
	"os"
	"syscall"
	"time"
)

// ErrContentBroken is the error of Request.File if the rest of the content will not arrive: its
// source has not confirmed the end, its call has ended early, or its caller has been away for
// ContentTimeouts.Stall or 60 s.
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
// The content can have any size, is Request.File at the peer, and continues after a lost link.
//
// Another goroutine reads content, and never closes it. Before the call returns an error, it waits
// 200 ms for a Read that is running. A Read that takes longer outlives the call; its result is
// discarded, and no other Read follows. After an error, close content to end such a Read, and use a
// new reader for the next attempt.
//
// The call fails when ctx or one of the timeouts ends, content fails, the peer restarts or has been
// away for 60 s, or the node stops. Without timeouts, only ctx limits the wait for a reader that
// stalls.
//
// One of the peer's Handler.ContentEndpoints reads the content while it arrives, and can send a
// response of at most 1 MiB. For one of its Handler.Endpoints, and if the request has more than
// 1 MiB, the content goes through a file in the peer's snapshot_directory. Only one such call can
// be made to a node at a time.
func (n *Node) CallWithContent(ctx context.Context, node uint64, endpoint string, request []byte,
	content io.Reader, timeouts ContentTimeouts) ([]byte, error) {
	if err := checkRequest(endpoint, len(request)); err != nil {
		return nil, err
	}
	if timeouts.Stall < 0 || timeouts.Response < 0 {
		return nil, errNegativeTimeout()
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	source, err := newPipeSource(n)
	if err != nil {
		return nil, err
	}
	call, tag := n.newCall()
	b := newBuffer(requestOffset(endpoint) + padded(len(request)))
	b.addCall(node, tag, endpoint, request, Bulk, timeouts.Response)
	err = source.start(b, timeouts.Stall)
	b.free()
	if err != nil {
		n.failCall(tag, err)
		<-call.Done
	} else if err := source.run(ctx, content, unknownSize, call.Done); err != nil {
		return nil, err
	}
	return call.Response, call.Err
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
		n.handleFileCall(endpoint, r, os.NewFile(uintptr(descriptor), "content"))
		return
	}
	// Closing the file interrupts a Read only if the descriptor does not block.
	err := syscall.SetNonblock(descriptor, true)
	r.File = &contentReader{request: r, file: os.NewFile(uintptr(descriptor), "content")}
	if err != nil {
		r.Fail(ServerError, "the content cannot be opened: "+err.Error())
		return
	}
	handle(r)
}

// handleFileCall passes a request whose content is a file to the function of its endpoint.
func (n *Node) handleFileCall(endpoint []byte, r *Request, file *os.File) {
	r.File = file
	info, err := file.Stat()
	if err != nil {
		r.Fail(ServerError, "the content cannot be opened: "+err.Error())
		return
	}
	if !r.isComplete(info.Size()) {
		r.Fail(ServerError, "the content is incomplete")
		return
	}
	n.handleRequest(endpoint, r)
}

// isComplete returns true if the source of the content has finished with exactly this size.
func (r *Request) isComplete(bytes int64) bool {
	return C.hawser_content_complete(r.node.c, r.id, C.uint64_t(bytes)) == 1
}

// contentReader reads the descriptor of hawser_open_content, whose end proves nothing.
type contentReader struct {
	request *Request
	file    *os.File
	total   int64
	err     error
}

func (r *contentReader) Read(to []byte) (bytes int, err error) {
	if r.err != nil {
		return 0, r.err
	}
	bytes, r.err = r.file.Read(to)
	r.total += int64(bytes)
	if errors.Is(r.err, syscall.ECONNRESET) || (r.err == io.EOF && !r.request.isComplete(r.total)) {
		r.err = ErrContentBroken
	}
	return bytes, r.err
}

func (r *contentReader) Close() error { return r.file.Close() }
