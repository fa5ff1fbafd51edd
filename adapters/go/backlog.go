package hawser

// A copy of a large entry into new memory takes about a second per GiB, so another goroutine makes it.
// Meanwhile the event loop goes on, and keeps only the records that must follow that entry.

// #include "hawser/adapters/c/hawser.h"
import "C"

import "unsafe"

// backlogShare is the part of memory_bytes_max, as a divisor, that can wait behind large entries.
// Above it, the event loop waits for a copy, which slows the peers down.
const backlogShare = 8

// backlog has the records of one peer that the handler has not got yet. Only the event loop uses it.
type backlog struct {
	waiting []delayed
	// How many of them report a change of the peer's link or process. No record may overtake those.
	reports int
}

// delayed is a record of a backlog.
type delayed struct {
	handle func()
	copied <-chan struct{} // Closed when the entries are in Go's memory. Nil if they always were.
	bytes  int             // What the record adds to Node.backlogBytes.
}

// isUrgent returns true for the types of the urgent lane, which can overtake appends on the network too.
func isUrgent(messageType uint32) bool {
	switch messageType {
	case MsgHeartbeat, MsgHeartbeatResp, MsgVote, MsgVoteResp, MsgPreVote, MsgPreVoteResp,
		MsgAppResp, MsgTimeoutNow, MsgReadIndex, MsgReadIndexResp:
		return true
	}
	return false
}

// reportsChange returns true for the records about the link or the process of a peer.
func reportsChange(record *C.hawser_record) bool {
	switch record.kind {
	case C.HAWSER_CONNECTED, C.HAWSER_DISCONNECTED, C.HAWSER_REFUSED,
		C.HAWSER_EVIDENCE, C.HAWSER_LEADER_LOST, C.HAWSER_UNWATCHED:
		return true
	}
	return false
}

// receiveMessage handles a message, or adds it to the backlog of its peer.
func (n *Node) receiveMessage(record *C.hawser_record) {
	e, lent := readEnvelope(record)
	b := n.backlogs[e.Node]
	if lent == nil && (b == nil || isUrgent(e.Message.Type) && b.reports == 0) {
		n.handleMessage(e)
		return
	}
	bytes := e.Message.Size() // The entries change during the copy.
	n.delay(e.Node, delayed{func() { n.handleMessage(e) }, n.startCopy(lent), bytes})
}

// receiveOther handles a record that is not a message, or adds it to the backlog of its peer. A call with
// content can be a snapshot, which not every Raft accepts before earlier appends.
func (n *Node) receiveOther(record *C.hawser_record) {
	b := n.backlogs[uint64(record.node)]
	isReport := reportsChange(record)
	if b != nil && isReport {
		b.reports++
	}
	if b == nil || b.reports == 0 && record.kind != C.HAWSER_CONTENT_CALL {
		n.handleOther(record)
		return
	}
	kept := cloned(unsafe.Slice((*byte)(unsafe.Pointer(record)), record.bytes))
	handle := func() {
		if isReport {
			b.reports--
		}
		n.handleOther((*C.hawser_record)(unsafe.Pointer(&kept[0])))
	}
	n.delay(uint64(record.node), delayed{handle, nil, len(kept)})
}

// startCopy copies the data of entries from the library's memory to Go's, and gives the entries the new
// memory. Returns a channel that is closed when the copy is complete, or nil if it already is.
func (n *Node) startCopy(lent []*Entry) <-chan struct{} {
	var adopted []*Entry
	for _, entry := range lent {
		if C.hawser_adopt_entry(n.c, unsafe.Pointer(&entry.Data[0])) != 0 {
			adopted = append(adopted, entry)
		} else { // The node is stopping.
			entry.Data = cloned(entry.Data)
		}
	}
	if adopted == nil {
		return nil
	}
	copied := make(chan struct{})
	go n.copyAdopted(adopted, copied)
	return copied
}

func (n *Node) copyAdopted(entries []*Entry, copied chan<- struct{}) {
	for _, entry := range entries {
		original := entry.Data
		entry.Data = cloned(original)
		C.hawser_free_entry(unsafe.Pointer(&original[0]))
	}
	close(copied)
	C.hawser_wake(n.c)
}

// delay adds a record to the backlog of a peer.
func (n *Node) delay(peer uint64, d delayed) {
	b := n.backlogs[peer]
	if b == nil {
		b = new(backlog)
		n.backlogs[peer] = b
		d.bytes = 0 // One entry of any size must not stop the event loop.
	}
	b.waiting = append(b.waiting, d)
	n.backlogBytes += d.bytes
	if d.bytes > 0 && uint64(n.backlogBytes) > n.MemoryBytesMax()/backlogShare {
		n.finishBacklog(peer, b)
	}
}

// handleBacklog handles the records of a backlog up to the first one whose copy is incomplete.
func (n *Node) handleBacklog(peer uint64, b *backlog) {
	for len(b.waiting) > 0 {
		first := b.waiting[0]
		if first.copied != nil && !hasClosed(first.copied) {
			return
		}
		b.waiting[0] = delayed{}
		b.waiting = b.waiting[1:]
		n.backlogBytes -= first.bytes
		first.handle()
	}
	delete(n.backlogs, peer)
}

// finishBacklog handles all records of a backlog, and waits for their copies.
func (n *Node) finishBacklog(peer uint64, b *backlog) {
	for n.handleBacklog(peer, b); len(b.waiting) > 0; n.handleBacklog(peer, b) {
		<-b.waiting[0].copied
	}
}
