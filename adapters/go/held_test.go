package hawser

import (
	"bytes"
	"reflect"
	"runtime"
	"testing"
)

func TestHeldEntriesArriveUnchangedAndAreReleased(t *testing.T) {
	messages := make(chan *Message, 1)
	a, _ := pair(t, Handler{Envelope: func(e *Envelope) { messages <- &e.Message }})
	if _, err := a.Call(soon(t), 2, "connect", nil); err == nil {
		t.Fatal("the endpoint exists")
	}
	newMessage := func() *Message {
		m := &Message{Type: 3, To: 2, Term: 1, Context: []byte("context")}
		for i, size := range []int{1, heldBytesMin, heldBytesMin - 1, 1<<20 + 3} {
			m.Entries = append(m.Entries, Entry{Term: 1, Index: uint64(i + 1), Type: uint32(i % 2),
				Data: bytes.Repeat([]byte{byte(i + 1)}, size)})
		}
		return m
	}
	if err := a.SendHeld(2, 0, newMessage()); err != nil {
		t.Fatal(err)
	}
	runtime.GC()
	if !reflect.DeepEqual(receive(t, messages), newMessage()) {
		t.Error("the message has changed")
	}
	if err := a.SendHeld(5, 0, newMessage()); err != ErrUnknownPeer {
		t.Error(err)
	}
	a.Close()
	if a.held.lastTag != 2 || len(a.held.pinners) != 0 {
		t.Errorf("%d of %d messages are still held", len(a.held.pinners), a.held.lastTag)
	}
}
