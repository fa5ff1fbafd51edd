package hawser

// #include "hawser/adapters/c/hawser.h"
import "C"

import (
	"math"
	"sync"
	"unsafe"
)

// heldBytesMin is the size below which a copy costs less than the report that an entry is released.
const heldBytesMin = 32 << 10

// SendHeld is like SendEnvelope, but does not copy entries of 32 KiB and more. Their data must never
// change again, and must not be unmapped.
func (n *Node) SendHeld(node, group uint64, m *Message) error {
	saved := bytesSavedByHolding(m)
	if saved == 0 {
		return n.send(parcelOf(node, group, m))
	}
	size := m.Size()
	if size > math.MaxUint32 || size-saved > highestMessageBytesMax {
		return n.refuseTooLarge(parcelOf(node, group, m))
	}
	b := newBuffer(size - saved + 8)
	defer b.free()
	pinned := new(pinner)
	header := b.addMessageHeader(node, group, m)
	header.record.kind = C.HAWSER_HELD_MESSAGE
	for i := range m.Entries {
		e := &m.Entries[i]
		if entry := b.addEntryHeader(e); len(e.Data) >= heldBytesMin {
			pinned.Pin(&e.Data[0])
			entry._type |= C.HAWSER_AT_ADDRESS
			*take[uint64](b) = uint64(uintptr(unsafe.Pointer(&e.Data[0])))
		} else {
			b.add(e.Data)
		}
	}
	b.addMessageEnd(m)
	tag := n.held.add(pinned)
	*take[uint64](b) = tag
	err := b.send(n)
	if err != nil {
		n.held.release(tag)
	}
	return err
}

// bytesSavedByHolding returns how much smaller the record is with addresses of the large entries.
func bytesSavedByHolding(m *Message) (saved int) {
	for i := range m.Entries {
		e := &m.Entries[i]
		if e.Type&C.HAWSER_AT_ADDRESS != 0 {
			return 0 // The library would take the data for an address.
		}
		if len(e.Data) >= heldBytesMin {
			saved += padded(len(e.Data)) - 8
		}
	}
	return saved
}

// heldMessages keeps the entries that the library still reads from being collected.
type heldMessages struct {
	mu      sync.Mutex
	lastTag uint64
	pinners map[uint64]*pinner // By tag.
}

func (h *heldMessages) add(pinned *pinner) (tag uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.pinners == nil {
		h.pinners = map[uint64]*pinner{}
	}
	h.lastTag++
	h.pinners[h.lastTag] = pinned
	return h.lastTag
}

func (h *heldMessages) release(tag uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.pinners[tag].Unpin()
	delete(h.pinners, tag)
}
