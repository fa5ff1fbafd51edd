package hawser

// #include "hawser/adapters/c/hawser.h"
import "C"

import (
	"errors"
	"fmt"
	"strings"
)

// The reasons for which a message is refused.
var (
	ErrUnknownPeer  = errors.New("hawser: the node is not a peer")
	ErrNotConnected = errors.New("hawser: the node is not connected")
	ErrQueueFull    = errors.New("hawser: the queue to the node is full")
	ErrStopped      = errors.New("hawser: the node has stopped")
	ErrTooLarge     = errors.New("hawser: the message is too large")
	ErrMalformed    = errors.New("hawser: the message is malformed")
	// ErrDrained means that an operator has drained the stream to the peer.
	ErrDrained = errors.New("hawser: the stream to the node is drained")
)

// The kinds of errors of New, SetPeer and CheckFastElection, for errors.Is. The text of such an error
// says what to change.
var (
	ErrOptions = errors.New("hawser: the node cannot work with these options")
	ErrListen  = errors.New("hawser: the node cannot listen")
	ErrPeer    = errors.New("hawser: the peer cannot be set")
)

// setupError has a text of its own, and wraps its kind.
type setupError struct {
	kind error
	text string
}

func (e *setupError) Error() string { return "hawser: " + e.text }
func (e *setupError) Unwrap() error { return e.kind }

func setupErrorf(kind error, format string, values ...any) error {
	return &setupError{kind, fmt.Sprintf(format, values...)}
}

// creationError converts the reason for which hawser_create has failed.
func creationError(reason string) error {
	if strings.Contains(reason, "cannot listen on ") {
		return &setupError{ErrListen, reason}
	}
	return &setupError{ErrOptions, reason}
}

// errorOf converts the result in a record.
func errorOf(result C.uint16_t) error {
	switch result {
	case C.HAWSER_ACCEPTED:
		return nil
	case C.HAWSER_UNKNOWN_PEER:
		return ErrUnknownPeer
	case C.HAWSER_NOT_CONNECTED:
		return ErrNotConnected
	case C.HAWSER_QUEUE_MESSAGES, C.HAWSER_QUEUE_BYTES:
		return ErrQueueFull
	case C.HAWSER_DRAINING:
		return ErrDrained
	case C.HAWSER_STOPPED:
		return ErrStopped
	case C.HAWSER_TOO_LARGE:
		return ErrTooLarge
	}
	return ErrMalformed
}
