package hawser

import (
	"strings"
	"testing"
)

func TestDroppedUnknownFieldsAreLoggedOnce(t *testing.T) {
	fields := []byte{0x78, 1}
	for _, test := range []struct {
		kind    uint32
		unknown UnknownFields
		warning string
	}{
		{MsgApp, UnknownFields{}, ""},
		{MsgSnap, UnknownFields{}, ""},
		{MsgApp, UnknownFields{Message: fields}, "Handler.Message drops"},
		{MsgApp, UnknownFields{Entries: [][]byte{fields}}, "Handler.Message drops"},
		{MsgSnap, UnknownFields{Message: fields}, "Handler.Snapshot drops"},
	} {
		arrived, lines := make(chan bool, 2), make(chan string, queuedLinesMax)
		to, err := New(Options{NodeID: 2, Cluster: "test", Logger: loggerOf(func(line string) {
			if strings.Contains(line, "unknown fields") {
				lines <- line
			}
		})}.WithSnapshotDirectory(t.TempDir()), Handler{
			Message:  func(_, _ uint64, _ *Message) { arrived <- true },
			Snapshot: func(_, _ uint64, _ *Message, _ string) { arrived <- true },
		})
		must(t, err)
		from := create(t, 1, Handler{}, nil)
		must(t, from.SetPeer(2, to.Address()))
		_, err = from.Call(soon(t), 2, "connect", nil)
		expectStatus(t, err, UnknownEndpoint, "")
		for i := 0; i < cap(arrived); i++ {
			e := &Envelope{Node: 2, Message: Message{Type: test.kind}, Unknown: test.unknown}
			if test.kind == MsgSnap {
				must(t, from.SendSnapshotEnvelope(soon(t), e, strings.NewReader("x"), 1))
			} else {
				e.Message.Entries = []Entry{{Data: make([]byte, 1+i<<16)}}
				must(t, from.SendEnvelope(e))
			}
			receive(t, arrived)
		}
		to.Close()
		if test.warning != "" && !strings.Contains(receive(t, lines), test.warning) || len(lines) > 0 {
			t.Errorf("%+v: another line is logged", test)
		}
	}
}
