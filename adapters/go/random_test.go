package hawser

// A random program: goroutines and callbacks of three nodes call the methods in any order. The
// nodes 1 and 2 stay connected, so nothing between them may be lost. Node 3 is removed, closed and
// restarted. HAWSER_SEEDS selects other seeds than the default, for example 7 or 100..199.

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const (
	programTime   = 3 * time.Second
	restarting    = 3 // The node that is not stable.
	programGroups = 2
)

var arrivingKinds = []string{"message", "call", "snapshot", "stream", "file"}

// program is one run, with what its nodes have sent and received.
type program struct {
	t        *testing.T
	options  Options
	random   splitMix
	numbers  atomic.Uint64 // Of the generators and the processes that exist.
	sizeBits atomic.Uint32
	isActive atomic.Bool
	work     sync.WaitGroup
	nodes    [restarting + 1]atomic.Pointer[process]

	mu       sync.Mutex
	senders  map[track]*trackSender
	received map[track]uint64 // The last position.
	expected map[key]string   // What must arrive, with its kind.
	arrived  map[key]bool
	counts   map[string]int // What has arrived, by kind.
}

// trackSender makes the order of positions that of the calls of a node.
type trackSender struct {
	sync.Mutex
	position uint64
}

// process is a node from New to Close.
type process struct {
	*Node
	program    *program
	id, number uint64
	created    chan struct{} // Closed when Node is set.
	isClosed   atomic.Bool   // Close has returned.
	// The MsgSnap that Send has accepted for a stable peer, minus their results.
	openSnapshots atomic.Int64
}

func TestRandomProgram(t *testing.T) {
	chosen := seeds()
	var first, last int64
	if count, _ := fmt.Sscanf(os.Getenv("HAWSER_SEEDS"), "%d..%d", &first, &last); count > 0 {
		chosen = []int64{first}
		for seed := first + 1; seed <= last; seed++ {
			chosen = append(chosen, seed)
		}
	}
	for _, seed := range chosen {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { newProgram(t, seed).run() })
	}
}

func newProgram(t *testing.T, seed int64) *program {
	p := &program{t: t, senders: map[track]*trackSender{}, received: map[track]uint64{},
		expected: map[key]string{}, arrived: map[key]bool{}, counts: map[string]int{}}
	p.random.Seed(seed << 32)
	g := p.generator()
	p.options = Options{Cluster: "random", Logger: loggerOf(func(string) {})}.
		WithSnapshotDirectory(t.TempDir()).WithChecksums(g.Intn(2) == 0).WithPeerSilent(time.Minute).
		WithFastElection(FastElectionDirect)
	if g.Intn(2) == 0 {
		p.options = p.options.WithCompression(CompressionAuto)
	}
	return p
}

func (p *program) generator() generator {
	return key(uint64(p.random) + p.numbers.Add(1)).generator('p')
}

func (p *program) newKey(g generator) key { return key(g.Uint64()<<8 | uint64(p.sizeBits.Load())) }

func (p *program) run() {
	for id := uint64(1); id <= restarting; id++ {
		p.start(id)
	}
	defer p.stop()
	p.await(p.checkConnected)
	p.isActive.Store(true)
	for i := 0; i < 4*restarting; i++ {
		id, g := 1+i%restarting, p.generator()
		p.spawn(func() {
			for p.isActive.Load() {
				p.nodes[id].Load().act(g, false)
				time.Sleep(time.Duration(g.Intn(200)) * time.Microsecond)
			}
		})
	}
	g := p.generator()
	for end := time.Now().Add(programTime); !p.t.Failed(); time.Sleep(50 * time.Millisecond) {
		// Large sizes are rarer, because they would take all the time.
		p.sizeBits.Store(uint32(g.Intn(sizeBitsMax + 1 - g.Intn(2)*5)))
		if g.Intn(10) == 0 {
			p.nodes[restarting].Load().close(time.Duration(g.Intn(2)) * 10 * time.Millisecond)
			p.start(restarting)
		}
		if time.Now().After(end) && (p.hasSeenAllKinds() || time.Since(end) > patience) {
			break
		}
	}
	p.isActive.Store(false)
	p.await(p.checkSettled)
	if !p.t.Failed() && !p.hasSeenAllKinds() {
		p.t.Error("some kinds have never arrived")
	}
}

func (p *program) spawn(work func()) {
	p.work.Add(1)
	go func() {
		defer p.work.Done()
		work()
	}()
}

// await waits until a check succeeds.
func (p *program) await(check func() error) {
	for end := time.Now().Add(3 * patience); !p.t.Failed(); time.Sleep(time.Millisecond) {
		if err := check(); err == nil {
			return
		} else if time.Now().After(end) {
			p.t.Error(err)
		}
	}
}

func (p *program) checkConnected() error {
	if !p.nodes[1].Load().Connected(2) || !p.nodes[2].Load().Connected(1) {
		return errors.New("the stable nodes are not connected")
	}
	return nil
}

func (p *program) stop() {
	p.isActive.Store(false)
	for id := 1; id <= restarting; id++ {
		p.nodes[id].Load().close(0)
	}
	receive(p.t, inBackground(func() error { p.work.Wait(); return nil }))
	p.t.Log(p.counts)
}

// start creates a process of a node, and makes it a peer of the others.
func (p *program) start(id uint64) {
	n := &process{program: p, id: id, number: p.numbers.Add(1), created: make(chan struct{})}
	defer close(n.created)
	options := p.options
	options.NodeID = id
	var err error
	n.Node, err = New(options, n.handler())
	must(p.t, err)
	p.nodes[id].Store(n)
	for other := uint64(1); other < id; other++ {
		peer := p.nodes[other].Load()
		must(p.t, errors.Join(n.SetPeer(other, peer.Address()), peer.SetPeer(id)))
	}
}

func (p *program) expect(kind string, k key) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.expected[k] = kind
}

// arrive records a key. Unless on is nil, its position must be above the earlier ones.
func (p *program) arrive(kind string, k key, on *track, position uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.arrived[k] {
		p.t.Errorf("the %s %x arrives twice", kind, k)
	}
	p.arrived[k] = true
	p.counts[kind]++
	if on == nil {
		return
	}
	if position <= p.received[*on] {
		p.t.Errorf("%+v: the %s %d follows %d", *on, kind, position, p.received[*on])
	}
	p.received[*on] = position
}

func (p *program) hasSeenAllKinds() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.counts) == len(arrivingKinds)
}

// checkSettled checks that all has arrived that was accepted or confirmed.
func (p *program) checkSettled() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	for k, kind := range p.expected {
		if !p.arrived[k] {
			return fmt.Errorf("the %s %x has not arrived", kind, k)
		}
		delete(p.expected, k)
	}
	open := p.nodes[1].Load().openSnapshots.Load() + p.nodes[2].Load().openSnapshots.Load()
	if open > 0 {
		return fmt.Errorf("%d snapshots of Send have no result", open)
	}
	return nil
}

// lock returns the locked sender of a track.
func (p *program) lock(on track) *trackSender {
	p.mu.Lock()
	if p.senders[on] == nil {
		p.senders[on] = &trackSender{}
	}
	sender := p.senders[on]
	p.mu.Unlock()
	sender.Lock()
	return sender
}

func (n *process) close(patience time.Duration) {
	n.Shutdown(patience)
	n.isClosed.Store(true)
}

func (n *process) isStableWith(peer uint64) bool { return n.id != restarting && peer != restarting }

func (n *process) errorf(format string, values ...any) {
	n.program.t.Errorf("node %d: %s", n.id, fmt.Sprintf(format, values...))
}

// handler returns functions that check what arrives, and then call a method.
func (n *process) handler() Handler {
	g := n.program.generator()
	after := func(check func()) {
		<-n.created
		if n.isClosed.Load() {
			n.errorf("the handler is called after Close")
		}
		check()
		if n.program.isActive.Load() && g.Intn(8) == 0 {
			n.act(g, true)
		}
	}
	event := func() { after(func() {}) }
	h := Handler{
		Envelope: func(e *Envelope) { after(func() { n.checkMessage(e) }) },
		SnapshotEnvelope: func(e *Envelope, path string) {
			after(func() { n.checkSnapshot(e, path) })
		},
		SnapshotEnded: func(node, _ uint64, err error) { after(func() { n.endOfSend(node, err) }) },
		Unreachable:   func(_, _ uint64) { event() },
		Writable:      func(uint64) { event() },
		Connected:     func(uint64, bool, string) { event() },
		Refused:       func(uint64, string) { event() },
		Closed:        func(uint64, Reason) { event() },
		Evidence:      func(uint64, Evidence, uint64) { event() },
		Unwatched:     func(_, _ uint64) { event() },
		LeaderLost:    func(loss LeaderLoss) { after(func() { n.confirm(g, loss) }) },
		Campaign:      func(_, _ uint64) { event() },
		Endpoints: map[string]func(*Request){
			"file": func(r *Request) { after(func() { n.checkContent("file", r) }) }},
		ContentEndpoints: map[string]func(*Request){"stream": func(r *Request) {
			after(func() { n.program.spawn(func() { n.checkContent("stream", r) }) })
		}},
	}
	for _, lane := range []Lane{Normal, Urgent, Bulk} {
		lane := lane
		h.Endpoints[fmt.Sprint(lane)] = func(r *Request) { after(func() { n.checkCall(lane, r) }) }
	}
	return h
}

// compare checks all fields of a message, and returns its key and its track.
func (n *process) compare(e *Envelope) (key, track) {
	m := &e.Message
	k, on := key(m.Term), track{m.From, n.id, e.Group, m.Type}
	if byte(k) > sizeBitsMax {
		n.errorf("a message has the key %x", k)
		return k, on
	}
	expected := k.envelope(on, m.Index, m.Vote == 1)
	expected.Node = e.Node
	if !reflect.DeepEqual(e, expected) {
		n.errorf("%+v: the message %x has changed", on, k)
	}
	return k, on
}

func (n *process) checkMessage(e *Envelope) {
	k, on := n.compare(e)
	n.program.arrive("message", k, &on, e.Message.Index)
	overwriteEnvelope(e, false)
}

func (n *process) checkSnapshot(e *Envelope, path string) {
	k := key(e.Message.Term)
	content, err := os.ReadFile(path)
	if err = errors.Join(err, os.Remove(path)); err != nil || k.sourceFails() ||
		!bytes.Equal(content, k.content()) {
		n.errorf("the snapshot %x has %d wrong bytes: %v", k, len(content), err)
	}
	e.Message.Snapshot = k.envelope(track{kind: MsgSnap}, 0, false).Message.Snapshot
	n.compare(e)
	n.program.arrive("snapshot", k, nil, 0)
}

func (n *process) endOfSend(peer uint64, err error) {
	if n.isStableWith(peer) && n.openSnapshots.Add(-1) < 0 {
		n.errorf("SnapshotEnded has a result that belongs to no MsgSnap of Send: %v", err)
	}
}

// compareRequest checks a request, and returns its key, its process and its position.
func (n *process) compareRequest(r *Request) (k key, sender, position uint64) {
	if k, sender, position = readRequest(r.Data); !bytes.Equal(r.Data, k.request(sender, position)) {
		n.errorf("the request %x has changed", k)
	}
	return k, sender, position
}

func (n *process) checkCall(lane Lane, r *Request) {
	k, sender, position := n.compareRequest(r)
	var on *track
	if position != 0 {
		on = &track{process: sender, node: n.id, kind: callKind + uint32(lane)}
	}
	n.program.arrive("call", k, on, position)
	respond := func() {
		response := k.response()
		r.Respond(response)
		overwrite(response)
	}
	if k>>8%2 == 0 {
		respond()
	} else {
		n.program.spawn(respond)
	}
}

func (n *process) checkContent(kind string, r *Request) {
	k, _, _ := n.compareRequest(r)
	content, err := io.ReadAll(r.File)
	expected := k.content()
	if !bytes.HasPrefix(expected, content) ||
		(err == nil && (k.sourceFails() || len(content) != len(expected))) {
		n.errorf("the %s %x has %d wrong bytes, and ends with %v", kind, k, len(content), err)
	}
	if err != nil {
		r.Fail(ServerError, err.Error())
		return
	}
	n.program.arrive(kind, k, nil, 0)
	r.Respond(k.contentResponse())
}
