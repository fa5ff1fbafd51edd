package hawser

import (
	"encoding/binary"
	"reflect"
	"runtime"
	"syscall"
	"testing"
	"time"
	"unsafe"
)

const (
	copiedBytes = 64 << 20
	markBytes   = 1 << 20 // The distance between two marks.
)

// pausesDuring repeatedly stops all goroutines, as the garbage collector does, while duplicate copies
// source. Each pause changes marks in source. Returns the number of different marks in the copy.
func pausesDuring(source []byte, duplicate func() []byte) int {
	result := make(chan []byte, 1)
	go func() { result <- duplicate() }()
	var stats runtime.MemStats
	for mark := byte(0); len(result) == 0; mark++ {
		runtime.ReadMemStats(&stats)
		for i := markBytes; i < len(source); i += markBytes {
			source[i] = mark
		}
		time.Sleep(100 * time.Microsecond)
	}
	data, marks := <-result, map[byte]bool{}
	for i := markBytes; i < len(source); i += markBytes {
		marks[data[i]] = true
	}
	return len(marks)
}

// callWithRecord converts memory to a type of C, which a test cannot name.
func callWithRecord[Record any](function func(*Record) (*Envelope, []*Entry), memory []byte) *Envelope {
	e, _ := function((*Record)(unsafe.Pointer(&memory[0])))
	return e
}

func TestReceivedMessageCopiesOnlyItsDataAndOutlivesItsRecord(t *testing.T) {
	entry := Entry{Term: 1, Index: 2, Data: []byte("an entry")}
	for _, test := range []struct {
		sent        Envelope
		allocations float64
	}{
		{Envelope{Message: Message{Type: MsgAppResp, Index: 2}}, 1},
		{Envelope{Message: Message{Type: MsgHeartbeat, Context: []byte("read")}}, 2},
		{Envelope{Message: Message{Type: MsgApp, Entries: []Entry{entry}}}, 2},
		{Envelope{Message: Message{Type: MsgApp, Entries: []Entry{{}, entry, entry}, Context: []byte("c")},
			Unknown: UnknownFields{Message: []byte{0x70, 1}}}, 3},
	} {
		b := newBuffer(test.sent.parcel().size())
		b.addMessage(test.sent.parcel())
		var received *Envelope
		allocations := testing.AllocsPerRun(100, func() { received = callWithRecord(readEnvelope, b.bytes()) })
		clear(b.words)
		if !reflect.DeepEqual(*received, test.sent) || allocations != test.allocations {
			t.Errorf("%+v arrives as %+v, with %v allocations", test.sent, *received, allocations)
		}
	}
}

func TestCopyOfLargeEntryDoesNotDelayGarbageCollector(t *testing.T) {
	// The race detector ignores mappings.
	source, err := syscall.Mmap(-1, 0, copiedBytes, syscall.PROT_READ|syscall.PROT_WRITE,
		syscall.MAP_PRIVATE|syscall.MAP_ANON)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Munmap(source)
	address := binary.NativeEndian.AppendUint64(nil, uint64(uintptr(unsafe.Pointer(&source[0]))))
	for name, duplicate := range map[string]func() []byte{
		"received at an address": func() []byte {
			return cloned((&reader{record: address}).dataAtAddress(copiedBytes))
		},
		"received in a record": func() []byte { return (&reader{record: source}).data(copiedBytes) },
		"sent": func() []byte {
			p := parcelOf(1, 0, &Message{Entries: []Entry{{Data: source}}})
			b := newBuffer(p.size())
			b.addMessage(p)
			return b.bytes()[b.used-copiedBytes:]
		},
	} {
		// One change of the marks can overlap a copy that no pause interrupts.
		for deadline := time.Now().Add(patience); pausesDuring(source, duplicate) <= 2; {
			if time.Now().After(deadline) {
				t.Errorf("no pause interrupts the copy of an entry that is %s", name)
				break
			}
		}
	}
}
