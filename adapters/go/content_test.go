package hawser

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"
)

// contentPair returns two nodes, and the requests that the content endpoint "put" receives.
func contentPair(t *testing.T) (a, b *Node, requests chan *Request) {
	requests = make(chan *Request, 1)
	a, b = pair(t, Handler{ContentEndpoints: map[string]func(*Request){
		"put": func(r *Request) { requests <- r }}})
	return a, b, requests
}

// putInBackground calls "put", and expects the response "stored".
func putInBackground(ctx context.Context, from *Node, content io.Reader, timeouts ContentTimeouts,
) chan error {
	return inBackground(func() error {
		response, err := from.CallWithContent(ctx, 2, "put", []byte("name"), content, timeouts)
		if err == nil && string(response) != "stored" {
			return errors.New("the response is " + string(response))
		}
		return err
	})
}

func readToEnd(t *testing.T, r *Request) error {
	t.Helper()
	return receive(t, inBackground(func() error {
		_, err := io.Copy(io.Discard, r.File)
		return err
	}))
}

func TestContentIsReadBeforeItsSourceHasEnded(t *testing.T) {
	a, _, requests := contentPair(t)
	sent := bytes.Repeat([]byte("content"), 1<<19)
	rest, writer := io.Pipe()
	ended := putInBackground(soon(t), a, io.MultiReader(bytes.NewReader(sent), rest),
		ContentTimeouts{})
	r := receive(t, requests)
	got := make([]byte, len(sent))
	if _, err := io.ReadFull(r.File, got); err != nil || !bytes.Equal(got, sent) {
		t.Fatal("the content differs: ", err)
	}
	writer.Close()
	if err := readToEnd(t, r); err != nil || string(r.Data) != "name" || r.From != 1 {
		t.Errorf("%+v, %v", r, err)
	}
	r.Respond([]byte("stored"))
	if err := receive(t, ended); err != nil {
		t.Error(err)
	}
}

func TestInterruptedContentNeverEndsCleanly(t *testing.T) {
	for _, cause := range []string{"source", "context", "caller", "receiver"} {
		a, b, requests := contentPair(t)
		ctx, cancel := context.WithCancel(soon(t))
		defer cancel()
		content, writer := io.Pipe()
		defer writer.Close()
		ended := putInBackground(ctx, a, content, ContentTimeouts{})
		r := receive(t, requests)
		map[string]func(){
			"source":   func() { writer.CloseWithError(errBroken) },
			"context":  cancel,
			"caller":   func() { a.Close() },
			"receiver": func() { b.Close() },
		}[cause]()
		for attempt := 0; attempt < 2; attempt++ {
			if err := readToEnd(t, r); err != ErrContentBroken {
				t.Errorf("after the end of the %s, Read returns %v", cause, err)
			}
		}
		r.Fail(ServerError, "incomplete")
		cancel() // The caller waits for a receiver that has gone.
		if receive(t, ended) == nil {
			t.Error("the call succeeds after the end of the", cause)
		}
	}
}

func TestEarlyResponseEndsEndlessContent(t *testing.T) {
	a, _, requests := contentPair(t)
	endless := readerFunc(func(to []byte) (int, error) { return len(to), nil })
	ended := putInBackground(soon(t), a, endless, ContentTimeouts{})
	receive(t, requests).Fail(PermissionDenied, "read only")
	expectStatus(t, receive(t, ended), PermissionDenied, "read only")
}

func TestCallWithContentEndsWithEachTimeout(t *testing.T) {
	stalled, writer := io.Pipe()
	defer writer.Close()
	for timeouts, content := range map[ContentTimeouts]io.Reader{
		{Stall: 20 * time.Millisecond}:    stalled,
		{Response: 20 * time.Millisecond}: strings.NewReader("x"),
		{Stall: -1}:                       nil,
	} {
		a, _, _ := contentPair(t)
		ended := putInBackground(context.Background(), a, content, timeouts)
		expectStatus(t, receive(t, ended), DeadlineExceeded, "")
	}
}

func TestEndOfDescriptorIsNotEndOfContent(t *testing.T) {
	a, _, requests := contentPair(t)
	content, writer := io.Pipe()
	ended := putInBackground(soon(t), a, content, ContentTimeouts{})
	r := receive(t, requests)
	writer.CloseWithError(errBroken)
	receive(t, ended)
	// This takes the error that the descriptor reports only once.
	receive(t, inBackground(func() error {
		_, err := io.Copy(io.Discard, r.File.(*contentReader).file)
		return err
	}))
	if err := readToEnd(t, r); err != ErrContentBroken {
		t.Error(err)
	}
	r.Fail(ServerError, "incomplete")
}
