package hawser

// #include "hawser/adapters/c/hawser.h"
//
// typedef struct {
//   const void *first;
//   int64_t bytes;
//   int more;
// } records;
//
// /* Returns the results of hawser_turn by value, so that Go needs no memory for them. */
// static records turn(hawser_node *node) {
//   records r = {0, 0, 0};
//   r.bytes = hawser_turn(node, &r.first, &r.more);
//   return r;
// }
import "C"

import (
	"fmt"
	"os"
	"syscall"
	"time"
	"unsafe"
)

// poller waits for work of a node in the poller of Go's runtime, which is much faster than a thread that
// waits inside Hawser.
type poller struct {
	file       *os.File
	descriptor syscall.RawConn
	yielder    *yielder
	records    []byte // The borrowed records that were not handled yet.
}

func newPoller(c *C.hawser_node) (*poller, error) {
	// The node closes its own descriptor.
	fd, err := syscall.Dup(int(C.hawser_descriptor(c)))
	if err != nil {
		return nil, fmt.Errorf("hawser: %w", err)
	}
	syscall.CloseOnExec(fd)
	// Go's runtime watches only descriptors that do not block.
	if err = syscall.SetNonblock(fd, true); err != nil {
		syscall.Close(fd)
		return nil, fmt.Errorf("hawser: %w", err)
	}
	p := &poller{file: os.NewFile(uintptr(fd), "hawser")}
	if p.descriptor, err = p.file.SyscallConn(); err == nil {
		p.yielder, err = newYielder()
	}
	if err != nil {
		p.file.Close()
		return nil, fmt.Errorf("hawser: %w", err)
	}
	return p, nil
}

func (p *poller) close() {
	p.file.Close()
	p.yielder.close()
}

// run is the event loop. It frees the node at its end.
func (n *Node) run(p *poller) {
	n.loopGoroutine.Store(currentGoroutine())
	returned := false
	defer func() {
		// A panic of the handler ends the program, and must not wait for the node.
		if !returned {
			go n.stopAfterGoexit(p)
		}
	}()
	n.handleBorrowed(p)
	// While the function runs, Go's runtime remembers that the descriptor became readable again.
	err := p.descriptor.Read(func(uintptr) bool {
		for {
			r := C.turn(n.c)
			if r.bytes < 0 {
				for peer, b := range n.backlogs {
					n.finishBacklog(peer, b)
				}
				return true
			}
			p.records = unsafe.Slice((*byte)(r.first), r.bytes)
			n.handleBorrowed(p)
			if r.more == 0 {
				return false
			}
			// The goroutines that wait for these records run before the next look at the node.
			p.yielder.yield(r.bytes > 0)
		}
	})
	returned = true
	if err != nil {
		panic("hawser: Go cannot watch the descriptor: " + err.Error())
	}
	n.release(p)
}

// handleBorrowed handles the records of the poller, which are valid until the next turn, and those that
// have waited for a copy.
func (n *Node) handleBorrowed(p *poller) {
	for len(p.records) > 0 {
		record := (*C.hawser_record)(unsafe.Pointer(&p.records[0]))
		p.records = p.records[record.bytes:]
		if record.kind != C.HAWSER_MESSAGE {
			n.receiveOther(record)
		} else if n.handler.Envelope != nil {
			n.receiveMessage(record)
		}
	}
	if len(n.backlogs) > 0 { // Even an empty range has a cost.
		for peer, b := range n.backlogs {
			n.handleBacklog(peer, b)
		}
	}
}

func (n *Node) handleMessage(e *Envelope) {
	if n.handler.Envelope != nil {
		n.handler.Envelope(e)
	}
}

// handleOther handles a record that is not a message.
func (n *Node) handleOther(record *C.hawser_record) {
	switch record.kind {
	case C.HAWSER_SNAPSHOT_FILE:
		e, _ := readEnvelope(record) // A snapshot has no entries at an address.
		n.handleSnapshot(e)
	case C.HAWSER_CALL, C.HAWSER_CONTENT_CALL, C.HAWSER_RESPONSE:
		n.handleCall(record)
	default:
		n.handleEvent(record)
	}
}

// handleSnapshot handles a snapshot whose data is the path of its file.
func (n *Node) handleSnapshot(e *Envelope) {
	path := string(e.Message.Snapshot)
	e.Message.Snapshot = nil
	if n.handler.SnapshotEnvelope != nil {
		n.handler.SnapshotEnvelope(e, path)
	} else if err := os.Remove(path); err != nil {
		n.log.add(logLevelWarning, "cannot remove a snapshot that has no handler: "+err.Error())
	}
}

func (n *Node) handleCall(record *C.hawser_record) {
	header := (*C.hawser_call)(unsafe.Pointer(record))
	name := unsafe.Slice((*byte)(unsafe.Add(unsafe.Pointer(header), unsafe.Sizeof(*header))), header.endpoint_bytes)
	var data []byte
	if header.data_bytes > 0 {
		data = cloned(unsafe.Slice((*byte)(unsafe.Add(unsafe.Pointer(header),
			int(unsafe.Sizeof(*header))+padded(len(name)))), header.data_bytes))
	}
	if record.kind == C.HAWSER_RESPONSE {
		n.handleResponse(header, data)
		return
	}
	request := &Request{From: uint64(record.node), Data: data, node: n, id: header.id}
	if record.kind == C.HAWSER_CONTENT_CALL {
		n.handleContentCall(name, request)
	} else {
		n.handleRequest(name, request)
	}
}

func (n *Node) handleResponse(header *C.hawser_call, data []byte) {
	if header.tag == 0 { // Each call has a tag.
		n.endSnapshot(uint64(header.id), Status(header.status), string(data))
		return
	}
	call := n.takeCall(uint64(header.tag))
	if call == nil {
		return
	}
	defer close(call.Done)
	if header.status == C.HAWSER_CALL_OK {
		call.Response = data
		return
	}
	call.Err = &CallError{Status: Status(header.status), Text: string(data)}
	call.OtherNode = uint64(header.record.group)
	if header.record.result != C.HAWSER_CONTENT_LOST {
		call.Refusal = errorOf(header.record.result)
	}
}

// handleRequest passes a request to the function of its endpoint.
func (n *Node) handleRequest(endpoint []byte, r *Request) {
	if handle := n.handler.Endpoints[string(endpoint)]; handle != nil {
		handle(r)
	} else {
		r.Fail(UnknownEndpoint, "there is no endpoint "+string(endpoint))
	}
}

func (n *Node) handleEvent(record *C.hawser_record) {
	event := (*C.hawser_event)(unsafe.Pointer(record))
	text := string(unsafe.Slice((*byte)(unsafe.Add(unsafe.Pointer(event), unsafe.Sizeof(*event))), event.text_bytes))
	node, group := uint64(record.node), uint64(record.group)
	h := &n.handler
	switch record.kind {
	case C.HAWSER_CONNECTED, C.HAWSER_DISCONNECTED:
		connected := record.kind == C.HAWSER_CONNECTED
		n.mu.Lock()
		if connected && !hasClosed(n.stopped) {
			n.connected[node] = event.messages == 1
		} else {
			delete(n.connected, node)
		}
		n.mu.Unlock()
		if h.Connected != nil {
			h.Connected(node, connected, text)
		}
		if !connected && h.Closed != nil {
			h.Closed(node, Reason(record.result))
		}
	case C.HAWSER_UNREACHABLE:
		if event.snapshot != 0 && h.SnapshotEnded != nil {
			h.SnapshotEnded(node, group, &SnapshotError{text})
		}
		if reason := LossReason(record.result); reason >= LossLinkLost && h.Lost != nil {
			h.Lost(node, group, uint64(event.messages), reason)
		}
		if h.Unreachable != nil {
			h.Unreachable(node, group)
		}
	case C.HAWSER_SNAPSHOT_HANDLED:
		if h.SnapshotEnded != nil {
			h.SnapshotEnded(node, group, nil)
		}
	case C.HAWSER_WRITABLE:
		if h.Writable != nil {
			h.Writable(node)
		}
	case C.HAWSER_REFUSED:
		if h.Refused != nil {
			h.Refused(node, text)
		}
		if h.Closed != nil {
			h.Closed(node, Reason(record.result))
		}
	case C.HAWSER_EVIDENCE:
		if h.Evidence != nil {
			h.Evidence(node, Evidence(record.result), uint64(event.messages))
		}
	case C.HAWSER_CAMPAIGN:
		if h.Campaign != nil {
			h.Campaign(group, uint64(event.messages))
		}
	case C.HAWSER_LEADER_LOST:
		if h.LeaderLost != nil {
			h.LeaderLost(LeaderLoss{group, node, uint64(event.messages), Evidence(record.result)})
		}
	case C.HAWSER_UNWATCHED:
		if h.Unwatched != nil {
			h.Unwatched(node, uint64(event.messages))
		}
	case C.HAWSER_DIAL:
		dial := (*C.hawser_dial)(unsafe.Pointer(record))
		go n.dial(uint64(dial.id), text, time.Duration(dial.timeout_ms)*time.Millisecond)
	case C.HAWSER_RELEASED:
		n.held.release(uint64(event.messages))
	case C.HAWSER_LOG:
		n.log.add(uint64(event.messages), text)
	}
}
