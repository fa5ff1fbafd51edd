package hawser

// What the processes of the random program do.

import (
	"bytes"
	"context"
	"fmt"
	"regexp"
	"strings"
	"time"
)

// act calls a random method. The handler waits only briefly, because nothing advances meanwhile.
func (n *process) act(g generator, isHandler bool) {
	peer := 1 + (n.id+uint64(g.Intn(2)))%restarting
	limit := 3 * patience
	if isHandler || !n.isStableWith(peer) || g.Intn(4) == 0 {
		limit = time.Duration(g.Intn(1<<g.Intn(17))) * time.Microsecond
		if isHandler {
			limit /= 32
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	switch choice := g.Intn(16); {
	case choice < 7:
		n.sendMessages(g, peer)
	case choice < 10:
		n.call(ctx, g, peer)
	case choice < 12:
		n.sendSnapshot(ctx, g, peer)
	case choice < 15:
		n.callWithContent(ctx, g, peer)
	default:
		n.manage(g, isHandler)
	}
	if limit == 3*patience && ctx.Err() != nil {
		n.errorf("an operation for a stable peer does not end")
	}
}

// sendMessages sends a burst on one track, in one of the ways.
func (n *process) sendMessages(g generator, peer uint64) {
	on := track{n.number, peer, uint64(g.Intn(programGroups)),
		[]uint32{MsgApp, MsgApp, MsgApp, MsgProp, MsgAppResp, MsgSnap}[g.Intn(6)]}
	sender := n.program.lock(on)
	defer sender.Unlock()
	for bursts := 1 + g.Intn(4); bursts > 0; bursts-- {
		way := g.Intn(3)
		batch := make([]Envelope, 1+way/2*g.Intn(4))
		keys := make([]key, len(batch))
		for i := range batch {
			sender.position++
			keys[i] = n.program.newKey(g)
			batch[i] = *keys[i].envelope(on, sender.position, way > 0 && g.Intn(2) == 0)
		}
		countsResults := on.kind == MsgSnap && n.isStableWith(peer)
		if countsResults {
			n.openSnapshots.Add(int64(len(batch)))
		}
		results := n.sendInWay(way, batch)
		for i := range batch {
			isAccepted := results == nil || results[i] == nil
			overwriteEnvelope(&batch[i], way == 0 && isAccepted)
			if isAccepted && n.isStableWith(peer) {
				n.program.expect(fmt.Sprintf("message on %+v", on), keys[i])
			} else if countsResults {
				n.openSnapshots.Add(-1)
			}
		}
	}
}

func (n *process) sendInWay(way int, batch []Envelope) []error {
	first := &batch[0]
	switch way {
	case 0:
		return []error{n.SendHeld(first.Node, first.Group, &first.Message)}
	case 1:
		return []error{n.SendEnvelope(first)}
	}
	return n.SendBatch(batch)
}

func (n *process) call(ctx context.Context, g generator, peer uint64) {
	k := n.program.newKey(g)
	if g.Intn(3) == 0 {
		request := k.request(n.number, 0)
		response, err := n.Call(ctx, peer, fmt.Sprint(Normal), request)
		overwrite(request)
		n.checkResult(ctx, peer, k, err, bytes.Equal(response, k.response()))
		return
	}
	lane := []Lane{Normal, Urgent, Bulk}[g.Intn(3)]
	sender := n.program.lock(track{process: n.number, node: peer, kind: callKind + uint32(lane)})
	sender.position++
	request := k.request(n.number, sender.position)
	if lane == Urgent && len(request) > 512 {
		request = k.request(n.number, 0) // A large request changes its lane.
	}
	var call *Call
	if g.Intn(2) == 0 {
		call = n.Go(peer, fmt.Sprint(lane), request, lane, 0)
	} else {
		write := func(to []byte) []byte { return append(to, request...) }
		call = n.GoAppend(peer, fmt.Sprint(lane), g.Intn(2*len(request)), write, lane, 0)
	}
	sender.Unlock()
	overwrite(request)
	select {
	case <-call.Done:
		n.checkResult(ctx, peer, k, call.Err, bytes.Equal(call.Response, k.response()))
	case <-ctx.Done():
		call.Cancel()
	}
}

func (n *process) sendSnapshot(ctx context.Context, g generator, peer uint64) {
	k, hasUnknownFields := n.program.newKey(g), g.Intn(2) == 0
	on := track{n.number, peer, uint64(g.Intn(programGroups)), MsgSnap}
	// The receiver would take a snapshot that differs only in its term for a repetition.
	e := k.envelope(on, uint64(k), hasUnknownFields)
	e.Message.Snapshot = nil // The source has the data.
	source, size := k.source(true)
	err := n.SendSnapshotEnvelope(ctx, e, source, size)
	overwriteEnvelope(e, false)
	n.checkTransfer(ctx, peer, k, err, true)
}

func (n *process) callWithContent(ctx context.Context, g generator, peer uint64) {
	k := n.program.newKey(g)
	endpoint, request := []string{"stream", "file"}[g.Intn(2)], k.request(n.number, 0)
	source, _ := k.source(false)
	response, err := n.CallWithContent(ctx, peer, endpoint, request, source, ContentTimeouts{})
	overwrite(request)
	n.checkTransfer(ctx, peer, k, err, bytes.Equal(response, k.contentResponse()))
}

func (n *process) checkTransfer(ctx context.Context, peer uint64, k key, err error, isRight bool) {
	if !k.sourceFails() {
		n.checkResult(ctx, peer, k, err, isRight)
	} else if err == nil {
		n.errorf("the transfer %x succeeds, although its source has failed", k)
	}
}

// checkResult checks the end of a call or a transfer. isRight is true for the right response.
func (n *process) checkResult(ctx context.Context, peer uint64, k key, err error, isRight bool) {
	deadline, _ := ctx.Deadline()
	switch {
	case err == nil && !isRight:
		n.errorf("the response to %x has changed", k)
	case err == nil && peer != restarting:
		n.program.expect("call or transfer", k)
	case err != nil && n.isStableWith(peer) && n.program.isActive.Load() &&
		time.Until(deadline) > patience && !busyErrors.MatchString(err.Error()):
		n.errorf("%x fails at a stable peer: %v", k, err)
	}
}

// busyErrors matches the errors of operations that were refused because of other operations.
var busyErrors = regexp.MustCompile(
	"another snapshot|superseded|a later term|other content is on its way|queue_bytes|queue_messages")

// manage calls one of the methods that send nothing.
func (n *process) manage(g generator, isHandler bool) {
	unstable := uint64(restarting)
	if n.id == restarting {
		unstable = 1 + uint64(g.Intn(2))
	}
	methods := []func(){
		func() { n.Describe() },
		func() { n.SetStatus("random") },
		func() { n.Connected(unstable) },
		func() { n.SetRemoved([]uint64{100 + g.number()%100}) },
		func() { _ = n.SetPeerOnDemand(unstable, n.program.nodes[unstable].Load().Address()) },
		func() { _, _ = n.CheckFastElection(0) },
		func() { n.ReportLeader(0, unstable, 1) },
		func() { n.setMembers(g) },
		func() { n.confirm(g, LeaderLoss{Leader: unstable, Term: 1, Evidence: Evidence(g.Intn(6))}) },
		func() { _ = n.SetCertificates(Certificates{}) },
		n.Resign,
	}
	switch {
	case g.Intn(20) > 0:
		methods[g.Intn(len(methods))]()
	case n.id == restarting && isHandler:
		n.close(0)
	default:
		n.RemovePeer(unstable)
		_ = n.SetPeer(unstable, n.program.nodes[unstable].Load().Address())
	}
}

// setMembers gives a group a random list, which can be empty or lack this node.
func (n *process) setMembers(g generator) {
	var members []Member
	for _, i := range g.Perm(restarting + 1)[g.Intn(restarting+2):] {
		name := strings.Repeat("n", g.Intn(1<<g.Intn(10)))
		members = append(members, Member{Node: uint64(i + 1), Votes: g.Intn(4) > 0, Name: name})
	}
	err := n.SetMembers(uint64(g.Intn(programGroups)), members)
	if err != nil && n.id != restarting && n.program.isActive.Load() {
		n.errorf("the members %v are refused: %v", members, err)
	}
}

func (n *process) confirm(g generator, loss LeaderLoss) {
	responded := time.Now().Add(-time.Duration(g.Intn(1000)) * time.Millisecond)
	n.ConfirmLoss(loss, VoterState{LastLogTerm: 1, LastLogIndex: g.number(), Responded: responded})
}
