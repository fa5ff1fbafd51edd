package hawser

import (
	"bytes"
	"fmt"
	"runtime/metrics"
	"strings"
	"testing"
	"time"
)

func allocatedBytes() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

func appendWith(index uint64, data []byte) *Message {
	return &Message{Type: MsgApp, To: 2, Index: index, Entries: []Entry{{Index: index + 1, Data: data}}}
}

// The copy of the entry has begun when its memory is allocated, and has ended when the handler has it.
func TestHeartbeatsAndCallsAreHandledDuringCopyOfLargeEntry(t *testing.T) {
	data := make([]byte, copiedBytes)
	begin, duringCopy := allocatedBytes(), map[string]bool{} // Only the event loop uses them.
	note := func(kind string) {
		if allocatedBytes()-begin >= copiedBytes {
			duringCopy[kind] = true
		}
	}
	kinds := make(chan int, 1)
	a, _ := pair(t, Handler{
		Envelope: func(e *Envelope) {
			if e.Message.Type == MsgHeartbeat {
				note("heartbeat")
				return
			}
			kinds <- len(duringCopy)
			begin = allocatedBytes()
		},
		Endpoints: map[string]func(*Request){"vote": func(r *Request) {
			note("call")
			r.Respond(nil)
		}},
	})
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); {
		must(t, a.SendHeld(2, 0, appendWith(0, data)))
		for len(kinds) == 0 && time.Now().Before(deadline) {
			must(t, a.SendEnvelope(&Envelope{Node: 2, Message: Message{Type: MsgHeartbeat, To: 2}}))
			must(t, errorOfCall(t, a.Go(2, "vote", nil, Urgent, patience)))
			time.Sleep(time.Millisecond)
		}
		if receive(t, kinds) == 2 {
			return
		}
	}
	t.Error("the event loop handles no heartbeat or no call during the copy")
}

func TestAppendsAndEndOfLinkFollowLargeEntry(t *testing.T) {
	large := bytes.Repeat([]byte("large entry"), 2<<20)
	entries := [][]byte{large, {1}, large[1:], large[:5<<20], {2}}
	// With little memory, the event loop waits for the copies.
	for _, memory := range []string{"0", "134217728"} {
		events := make(chan string, 2*len(entries))
		b := create(t, 2, Handler{
			Envelope: func(e *Envelope) {
				m := &e.Message
				events <- fmt.Sprint(m.Index, bytes.Equal(m.Entries[0].Data, entries[m.Index]))
			},
			Closed: func(uint64, Reason) { events <- "closed" },
		}, map[string]string{"memory_bytes_max": memory})
		a := create(t, 1, Handler{}, map[string]string{"append_queue_bytes_max": "134217728", "no_link_append_ms": "20000"})
		must(t, b.SetPeer(1))
		must(t, a.SetPeer(2, b.Address()))
		for i, data := range entries {
			must(t, a.SendHeld(2, 0, appendWith(uint64(i), data)))
		}
		a.Shutdown(patience)
		var order []string
		for len(order) <= len(entries) {
			order = append(order, receive(t, events))
		}
		if text := strings.Join(order, ","); text != "0 true,1 true,2 true,3 true,4 true,closed" {
			t.Errorf("memory_bytes_max=%s: %s", memory, text)
		}
	}
}

func TestCloseWaitsForCopyOfLargeEntry(t *testing.T) {
	sizes := make(chan int, 1)
	a, b := pair(t, Handler{Envelope: func(e *Envelope) { sizes <- len(e.Message.Entries[0].Data) }})
	must(t, a.SendHeld(2, 0, appendWith(0, make([]byte, copiedBytes))))
	a.Shutdown(patience)
	b.Close()
	if len(sizes) != 1 || <-sizes != copiedBytes {
		t.Error("the handler has not got the entry that its sender counts as received")
	}
}
