package rafthttp

// An append or a proposal that fits into no message is the content of a call. It is never cut,
// because a follower sends only the last of several rejections, which the leader would ignore.
// Such messages travel one at a time, and the receiver briefly holds each one twice in memory.
//
// The request is the size of the content. The content consists of fields that follow their size: the
// encoded message without the data of its entries, and then the data of each entry. All sizes have 8
// bytes. The format is sent on the wire and must not change.

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"runtime"
	"time"

	"go.etcd.io/etcd/pkg/types"
	"go.etcd.io/etcd/raft/raftpb"

	"go.uber.org/zap"

	"hawser"
)

// The endpoints for large messages. Each one responds when the message is in the queue for Raft.
const (
	largeAppendEndpoint   = "etcd.append"
	largeProposalEndpoint = "etcd.propose"
)

// orderEndpoint does nothing. Its call waits behind the earlier appends, which content could overtake.
// The name is sent on the wire and must not change.
const orderEndpoint = "etcd.limits"

const (
	// How long a large message may make no progress.
	largeStallLimit = time.Minute
	// The size of the steps in which content is read and copied.
	largeSegmentBytes = 1 << 20
)

var errLargeMalformed = errors.New("the large message is malformed")

// fits returns true if an append or a proposal is within the limits of its sender and its receiver.
func (n *localNode) fits(m *hawser.Message) bool {
	payload := len(m.Context)
	for i := range m.Entries {
		payload += len(m.Entries[i].Data)
	}
	return payload <= n.PayloadBytesMax(m.To, len(m.Entries))
}

// sendLarge returns when a member has queued an append or a proposal for its Raft.
func (n *localNode) sendLarge(ctx context.Context, m *hawser.Message) error {
	limited, cancel := context.WithTimeout(ctx, largeStallLimit)
	defer cancel()
	if _, err := n.Call(limited, m.To, orderEndpoint, nil); err != nil {
		return err
	}
	content, size, err := encodeLarge(m)
	if err != nil {
		return err
	}
	endpoint := largeAppendEndpoint
	if m.Type == uint32(raftpb.MsgProp) {
		endpoint = largeProposalEndpoint
	}
	_, err = n.CallWithContent(ctx, m.To, endpoint,
		binary.BigEndian.AppendUint64(nil, size), &content,
		hawser.ContentTimeouts{Stall: largeStallLimit, Response: largeStallLimit})
	return err
}

// encodeLarge returns the content for a message, which refers to the data of its entries.
func encodeLarge(m *hawser.Message) (content net.Buffers, size uint64, err error) {
	bare := *m
	bare.Entries = append([]hawser.Entry(nil), m.Entries...)
	for i := range bare.Entries {
		bare.Entries[i].Data = nil
	}
	converted, err := fromHawser(&bare)
	if err != nil {
		return nil, 0, err
	}
	add := func(field []byte) {
		content = append(content, binary.BigEndian.AppendUint64(nil, uint64(len(field))), field)
		size += 8 + uint64(len(field))
	}
	add(encode(&converted))
	for i := range m.Entries {
		add(m.Entries[i].Data)
	}
	return content, size, nil
}

// decodeLarge returns a message of this type, which refers to the content.
func decodeLarge(content []byte, kind raftpb.MessageType) (*hawser.Message, error) {
	isComplete := true
	nextField := func() (field []byte) {
		if len(content) < 8 || binary.BigEndian.Uint64(content) > uint64(len(content)-8) {
			isComplete = false
			return nil
		}
		end := 8 + binary.BigEndian.Uint64(content)
		if end > 8 {
			field = content[8:end:end]
		}
		content = content[end:]
		return field
	}
	decoded, err := decode(nextField())
	if err != nil || typeOf(&decoded) != kind {
		return nil, errLargeMalformed
	}
	m := toHawser(&decoded)
	for i := range m.Entries {
		m.Entries[i].Data = nextField()
	}
	if !isComplete || len(content) > 0 || len(m.Entries) == 0 {
		return nil, errLargeMalformed
	}
	return &m, nil
}

// largeEndpoint returns the function of the endpoint for a type of messages.
func (r *receiver) largeEndpoint(kind raftpb.MessageType) func(*hawser.Request) {
	return func(call *hawser.Request) {
		if !r.peers.senderState(call.From).isAccepted() || len(call.Data) != 8 {
			call.Fail(hawser.RequestError, "the large message is not accepted")
			return
		}
		r.node.spawn(func() {
			err := r.receiveLarge(call, kind)
			if err == nil {
				call.Respond(nil)
				return
			}
			call.Fail(hawser.ServerError, err.Error())
			if from := types.ID(call.From); r.node.ctx.Err() == nil {
				recvFailures.WithLabelValues(from.String()).Inc()
				r.node.warnings.limited("cannot receive a large message", "",
					zap.Stringer("remote-peer-id", from), zap.Error(err))
			}
		})
	}
}

// receiveLarge reads the content of a call, and queues its message for Raft.
func (r *receiver) receiveLarge(call *hawser.Request, kind raftpb.MessageType) error {
	// The wait precedes the reading, so that repetitions for a stalled Raft take no memory.
	ctx, cancel := context.WithTimeout(r.node.ctx, largeStallLimit)
	defer cancel()
	size := binary.BigEndian.Uint64(call.Data)
	charge, hasRoom := r.node.awaitCharge(ctx, call.From, groupOfLarge, int(size))
	if !hasRoom {
		return errors.New("too many messages wait for Raft")
	}
	defer func() { charge.Release() }()
	content, err := readLarge(call.File, size)
	if err != nil {
		return err
	}
	m, err := decodeLarge(content, kind)
	if err != nil {
		return err
	}
	from := r.peers.state(call.From)
	// After evidence of a loss, the voter would take an append for a sign of life.
	if !from.isAccepted() || (kind == raftpb.MsgApp && from.isLost) {
		return errors.New("the sender is lost")
	}
	if from.peer != nil {
		from.peer.received.Add(float64(m.Size()))
	}
	r.enqueueCharged(arrival{from: call.From, message: m, charge: charge})
	charge = hawser.Charge{} // The queue releases it.
	return nil
}

// readLarge returns all content, which must have this size. It takes memory as the bytes arrive.
func readLarge(content io.Reader, size uint64) ([]byte, error) {
	var segments [][]byte
	for left := size; left > 0; {
		count := uint64(largeSegmentBytes)
		if left < count {
			count = left
		}
		segment := make([]byte, count)
		if _, err := io.ReadFull(content, segment); err != nil {
			return nil, err
		}
		segments = append(segments, segment)
		left -= count
	}
	// Only io.EOF shows that the source has confirmed the content.
	switch _, err := io.ReadFull(content, make([]byte, 1)); err {
	case io.EOF:
		return joinSegments(segments, size), nil
	case nil:
		return nil, errLargeMalformed
	default:
		return nil, err
	}
}

// joinSegments is bytes.Join, but lets other goroutines run after each segment. The garbage collector
// would otherwise stop all of them until the end of the copy.
func joinSegments(segments [][]byte, size uint64) []byte {
	joined := make([]byte, 0, size)
	for i, segment := range segments {
		joined = append(joined, segment...)
		segments[i] = nil
		runtime.Gosched()
	}
	return joined
}
