package hashicorp

import (
	"encoding/hex"
	"reflect"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"hawser"
)

// fill sets every field to a value of its own, so that the test notices a field that Raft has
// added.
func fill(t *testing.T, value reflect.Value, last *uint64) {
	*last++
	switch {
	case value.Type() == reflect.TypeFor[time.Time]():
		value.Set(reflect.ValueOf(time.Unix(int64(*last), 5).UTC()))
	case value.CanUint():
		value.SetUint(*last)
	case value.CanInt():
		value.SetInt(int64(*last))
	case value.Kind() == reflect.Bool:
		value.SetBool(true)
	case value.Kind() == reflect.Pointer:
		value.Set(reflect.New(value.Type().Elem()))
		fill(t, value.Elem(), last)
	case value.Kind() == reflect.Slice:
		value.Set(reflect.MakeSlice(value.Type(), 2, 2))
		fill(t, value.Index(0), last)
		fill(t, value.Index(1), last)
	case value.Kind() == reflect.Struct:
		for i := range value.NumField() {
			fill(t, value.Field(i), last)
		}
	default:
		t.Fatal("cannot fill ", value.Type())
	}
}

func TestEveryFieldArrives(t *testing.T) {
	for _, sent := range []any{&raft.AppendEntriesRequest{}, &raft.AppendEntriesResponse{},
		&raft.RequestVoteRequest{},
		&raft.RequestVoteResponse{}, &raft.RequestPreVoteRequest{}, &raft.RequestPreVoteResponse{},
		&raft.InstallSnapshotRequest{}, &raft.InstallSnapshotResponse{},
		&raft.TimeoutNowRequest{}, &raft.TimeoutNowResponse{}} {
		fill(t, reflect.ValueOf(sent).Elem(), new(uint64))
		data, received := encode(nil, sent), reflect.New(reflect.TypeOf(sent).Elem()).Interface()
		if err := decode(data, received); err != nil || !reflect.DeepEqual(sent, received) {
			t.Errorf("%+v instead of %+v, %v", received, sent, err)
		}
		if decode(data[:len(data)-1], received) == nil {
			t.Errorf("a %T without its last byte is accepted", sent)
		}
		if response, ok := received.(*raft.AppendEntriesResponse); ok && response.Success {
			t.Error("a response without its last byte is a success")
		}
	}
}

func filled[T any](t *testing.T) *T {
	value := new(T)
	fill(t, reflect.ValueOf(value).Elem(), new(uint64))
	return value
}

func TestEntryTypeAbove255IsRefused(t *testing.T) {
	data := putNumbers(encode(nil, &raft.AppendEntriesRequest{}), 1, 1, 256, 0, 0, 0, 0)
	if decode(data, &raft.AppendEntriesRequest{}) == nil {
		t.Error("the entry is accepted as a command")
	}
}

func smallAppend() *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: 3, ID: []byte("a"), Addr: []byte("b")},
		//lint:ignore SA1019 Older versions of hashicorp/raft read this field.
		Leader: []byte("c"), Term: 4, PrevLogEntry: 6, PrevLogTerm: 2, LeaderCommitIndex: 5,
		Entries: []*raft.Log{
			{Index: 7, Term: 4, Data: []byte("d"), AppendedAt: time.Unix(1, 2)},
			{Index: 8, Term: 4, Type: raft.LogNoop, Extensions: []byte("e"),
				AppendedAt: time.Unix(3, 4)},
		},
	}
}

// Servers of other versions read these bytes.
func TestBytesOnWireStayTheSame(t *testing.T) {
	response := &raft.AppendEntriesResponse{RPCHeader: smallAppend().RPCHeader, Term: 4, LastLog: 6,
		NoRetryBackoff: true}
	var encoder appendEncoder
	var rejection hawser.Message
	putOutcome(&rejection, outcome{appends: 2, response: response})
	check := func(encoded []byte, expected string) {
		t.Helper()
		if text := hex.EncodeToString(encoded); text != expected {
			t.Errorf("%s instead of %s", text, expected)
		}
	}
	check(encode(nil, smallAppend()), "0304060205016101620163"+"0704000102016400"+"0804010304000165")
	check(encode(nil, response), "030406000101610162")
	check(rejection.Context, "0200"+"030406000101610162")
	first, _ := encoder.encode(1, smallAppend())
	check(first.Context, "03016101620163"+"0002ca9a3b00000000"+"010103040165")
	second, _ := encoder.encode(1, smallAppend())
	check(second.Entries[0].Data, "0002ca9a3b00000000"+"64")
}

func TestMessageWithoutItsLastByteIsRefused(t *testing.T) {
	var encoder appendEncoder
	first, _ := encoder.encode(1, smallAppend())
	first.Context = first.Context[:len(first.Context)-1]
	if _, _, err := decodeAppend(first); err == nil {
		t.Error("the context is accepted")
	}
	second, _ := encoder.encode(1, smallAppend())
	second.Entries[1].Data = second.Entries[1].Data[:len(second.Entries[1].Data)-1]
	if _, _, err := decodeAppend(second); err == nil {
		t.Error("the entry is accepted")
	}
	var m hawser.Message
	putOutcome(&m, outcome{appends: 1, response: filled[raft.AppendEntriesResponse](t)})
	m.Context = m.Context[:len(m.Context)-1]
	if o := decodeOutcome(&m); o.err == nil || o.response != nil {
		t.Errorf("the response is accepted: %+v", o)
	}
}
