package rafthttp

// The limits for the messages to a member.

import (
	"context"
	"encoding/binary"
	"errors"
	"strconv"
	"time"

	"go.etcd.io/etcd/pkg/types"

	"go.uber.org/zap"

	"hawser"
)

// limitsEndpoint responds with the options message_bytes_max and message_entries_max, in 8 bytes
// each. A member has it if and only if it has the endpoints for large messages.
const limitsEndpoint = "etcd.limits"

// The defaults of the two options, and the bytes that count beyond the payload (docs/options.md).
const (
	usualMessageBytesMax   = 256 << 20
	usualMessageEntriesMax = 65536
	countedBytesOfMessage  = 224
	countedBytesOfEntry    = 42
)

// How long a call of limitsEndpoint may take. It waits behind the appends to the member.
const limitsPatience = time.Minute

var errTakesNoLargeMessage = errors.New("the message exceeds message_bytes_max or " +
	"message_entries_max, and the member needs Hawser 0.2.2 or later to receive it")

// memberLimits are the configured limits of a member. A lower limit that its node announces while it
// lacks memory does not count: Raft repeats what is lost, and content would need the same memory.
type memberLimits struct{ bytes, entries uint64 }

// limitsOfOptions returns the limits in options that the node has accepted.
func limitsOfOptions(options map[string]string) memberLimits {
	number := func(name string, usual uint64) uint64 {
		if value, err := strconv.ParseUint(options[name], 10, 64); err == nil {
			return value
		}
		return usual
	}
	return memberLimits{
		bytes:   number("message_bytes_max", usualMessageBytesMax),
		entries: number("message_entries_max", usualMessageEntriesMax),
	}
}

// allow returns true if an append or a proposal fits into a message.
func (l memberLimits) allow(m *hawser.Message) bool {
	bytes := uint64(countedBytesOfMessage + len(m.Context))
	for i := range m.Entries {
		bytes += uint64(countedBytesOfEntry + len(m.Entries[i].Data))
	}
	return bytes <= l.bytes && uint64(len(m.Entries)) <= l.entries
}

// lowerTo returns the limits that hold for two members.
func (l memberLimits) lowerTo(other memberLimits) memberLimits {
	if other.bytes < l.bytes {
		l.bytes = other.bytes
	}
	if other.entries < l.entries {
		l.entries = other.entries
	}
	return l
}

func (n *localNode) onLimitsCall(r *hawser.Request) {
	response := binary.BigEndian.AppendUint64(nil, n.limits.bytes)
	r.Respond(binary.BigEndian.AppendUint64(response, n.limits.entries))
}

// askLimits updates the limits for a member. When it returns nil, the member has received the
// appends that were sent before, unless they are lost.
func (s *sender) askLimits(ctx context.Context, p *peer) error {
	ctx, cancel := context.WithTimeout(ctx, limitsPatience)
	defer cancel()
	response, err := s.node.Call(ctx, uint64(p.id), limitsEndpoint, nil)
	limits := s.node.limits
	var failed *hawser.CallError
	switch {
	case errors.As(err, &failed) && failed.Status == hawser.UnknownEndpoint:
		err = errTakesNoLargeMessage
	case err != nil:
		return err
	case len(response) < 16:
		return errors.New("the limits of the member are malformed")
	default:
		limits = limits.lowerTo(memberLimits{
			bytes: binary.BigEndian.Uint64(response), entries: binary.BigEndian.Uint64(response[8:])})
	}
	p.limits.Store(&limits)
	return err
}

// refreshLimits calls askLimits on another goroutine, for a member that has connected or for which a
// message was too large. Only the event loop calls it.
func (s *sender) refreshLimits(id uint64, wasTooLarge bool) {
	p := s.peers.state(id).peer
	if p == nil {
		return
	}
	s.node.spawn(func() {
		if err := s.askLimits(s.node.ctx, p); wasTooLarge && err == errTakesNoLargeMessage {
			s.warnLargeNotSent(p.id, err)
		}
	})
}

func (s *sender) warnLargeNotSent(to types.ID, err error) {
	s.node.warnings.limited("cannot send a large message", to.String(),
		zap.Stringer("remote-peer-id", to), zap.Error(err))
}
