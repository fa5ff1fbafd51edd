package hashicorp

// A program whose Raft shares a port and one certificate with other requests moves to Hawser and back.

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"hawser"
)

// The first byte of a connection names its service.
const raftService, echoService = 'R', 'E'

// sharedPort is the only port of a server, and its raft.StreamLayer.
type sharedPort struct {
	net.Listener
	security *tls.Config // Nil for plain text.
	forRaft  chan net.Conn
	closed   chan struct{}
}

func openSharedPort(t *testing.T, address string, security *tls.Config) *sharedPort {
	listener, err := net.Listen("tcp", address)
	must(t, err)
	if security != nil {
		listener = tls.NewListener(listener, security)
	}
	p := &sharedPort{listener, security, make(chan net.Conn), make(chan struct{})}
	go func() {
		defer close(p.closed)
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go p.serve(conn)
		}
	}()
	return p
}

func (p *sharedPort) serve(conn net.Conn) {
	service := make([]byte, 1)
	if _, err := conn.Read(service); err == nil && service[0] == raftService {
		select {
		case p.forRaft <- conn:
			return
		case <-p.closed:
		}
	} else if err == nil {
		_, _ = conn.Write(service)
	}
	conn.Close()
}

func (p *sharedPort) Accept() (net.Conn, error) {
	select {
	case conn := <-p.forRaft:
		return conn, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *sharedPort) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return p.dialService(string(address), timeout, raftService)
}

func (p *sharedPort) dialService(address string, timeout time.Duration, service byte) (conn net.Conn, err error) {
	if dialer := (&net.Dialer{Timeout: timeout}); p.security != nil {
		conn, err = tls.DialWithDialer(dialer, "tcp", address, p.security)
	} else {
		conn, err = dialer.Dial("tcp", address)
	}
	if err != nil {
		return nil, err
	}
	_, _ = conn.Write([]byte{service}) // The next use of the connection has the error.
	return conn, nil
}

// oneCertificate returns mutual TLS with a certificate that all servers have.
func oneCertificate(t *testing.T) *tls.Config {
	public, key, _ := ed25519.GenerateKey(rand.Reader)
	template := &x509.Certificate{DNSNames: []string{"server"}, NotAfter: time.Now().Add(time.Hour)}
	encoded, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	must(t, err)
	certificate, err := x509.ParseCertificate(encoded)
	must(t, err)
	trusted := x509.NewCertPool()
	trusted.AddCert(certificate)
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{encoded}, PrivateKey: key}},
		ServerName: "server", RootCAs: trusted, ClientCAs: trusted, ClientAuth: tls.RequireAndVerifyClientCert}
}

// program is a server that keeps its address and its log when it restarts.
type program struct {
	address string
	store   *raft.InmemStore
	raft    atomic.Pointer[raft.Raft]
	fsm     *raft.MockFSM
	port    *sharedPort
	hawser  *Transport // Nil without Hawser.
}

// programs are three voters, a non-voter, and their clients.
type programs struct {
	t        *testing.T
	security *tls.Config
	all      [4]program
	log      logText

	mu           sync.Mutex
	acknowledged []string
	lastWrite    time.Time
	longestPause time.Duration
}

// start has all lines in which the program with Hawser differs.
func (c *programs) start(p *program, withHawser bool) {
	p.port, p.fsm, p.hawser = openSharedPort(c.t, p.address, c.security), &raft.MockFSM{}, nil
	p.address = p.port.Addr().String()
	config, snapshots := raft.DefaultConfig(), raft.NewDiscardSnapshotStore()
	config.LocalID, config.LogLevel, config.SnapshotInterval = raft.ServerID(p.address), "OFF", time.Hour
	network := &raft.NetworkTransportConfig{Stream: p.port, MaxPool: 3, Timeout: 10 * time.Second,
		Logger: hclog.New(&hclog.LoggerOptions{Output: &c.log})}
	var server *raft.Raft
	var err error
	if withHawser {
		options := hawser.Options{Cluster: "test", Logger: slog.New(slog.NewTextHandler(&c.log, nil))}
		p.hawser, err = NewOver(network, options.WithFastElection(hawser.FastElectionOn))
		must(c.t, err)
		server, err = p.hawser.NewRaft(config, p.fsm, p.store, p.store, snapshots)
	} else {
		// With the default of 2, a stock pipeline can block for ever after a rejection, and Shutdown with it.
		network.MaxRPCsInFlight = 128
		transport := raft.NewNetworkTransportWithConfig(network)
		server, err = raft.NewRaft(config, p.fsm, p.store, p.store, snapshots, transport)
	}
	must(c.t, err)
	p.raft.Store(server)
}

func (c *programs) found() (founders []raft.Server) {
	for i := range c.all {
		p := &c.all[i]
		p.address, p.store = anyPort, raft.NewInmemStore()
		c.start(p, false)
		c.t.Cleanup(func() { must(c.t, p.raft.Load().Shutdown().Error()) })
		founders = append(founders, raft.Server{ID: raft.ServerID(p.address), Address: raft.ServerAddress(p.address)})
	}
	founders[3].Suffrage = raft.Nonvoter
	must(c.t, c.all[0].raft.Load().BootstrapCluster(raft.Configuration{Servers: founders}).Error())
	return founders
}

// write is a client. It turns to the next server after an error, or if its server has shut down.
func (c *programs) write(client int) {
	for turn, number := 0, 0; c.t.Context().Err() == nil; number++ {
		time.Sleep(2 * time.Millisecond)
		entry, server := fmt.Sprint(client, " ", number), c.all[turn%3].raft.Load()
		ended := inBackground(func() error { return server.Apply([]byte(entry), time.Second).Error() })
		for len(ended) == 0 && server.State() != raft.Shutdown {
			time.Sleep(time.Millisecond)
		}
		if len(ended) == 0 || <-ended != nil {
			turn++
			continue
		}
		c.mu.Lock()
		if len(c.acknowledged) > 0 {
			c.longestPause = max(c.longestPause, time.Since(c.lastWrite))
		}
		c.acknowledged, c.lastWrite = append(c.acknowledged, entry), time.Now()
		c.mu.Unlock()
	}
}

func (c *programs) writes() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.acknowledged
}

// settle waits for further writes, and until all servers have all writes in one order.
func (c *programs) settle() {
	goal := len(c.writes()) + 50
	until(c.t, "writes succeed", func() bool { return len(c.writes()) >= goal })
	required := c.writes()
	var first []string
	for i := range c.all {
		var applied []string
		until(c.t, "a server has all acknowledged writes", func() bool {
			time.Sleep(10 * time.Millisecond)
			has := map[string]bool{}
			applied = nil
			for _, entry := range c.all[i].fsm.Logs() {
				applied, has[string(entry)] = append(applied, string(entry)), true
			}
			return !slices.ContainsFunc(required, func(entry string) bool { return !has[entry] })
		})
		if i == 0 {
			first = applied
		} else if both := min(len(first), len(applied)); !slices.Equal(first[:both], applied[:both]) {
			c.t.Fatal("two servers differ")
		}
	}
}

// restart restarts a server, and checks that its port still serves the other requests.
func (c *programs) restart(p *program, withHawser bool) {
	must(c.t, p.raft.Load().Shutdown().Error())
	c.start(p, withHawser)
	c.settle()
	conn, err := p.port.dialService(p.address, patience, echoService)
	must(c.t, err)
	defer conn.Close()
	if response, _ := io.ReadAll(conn); string(response) != string(echoService) {
		c.t.Errorf("the other service responds %q", response)
	}
}

// move restarts one server after the other. Each leader first hands over to a voter.
func (c *programs) move(withHawser bool) {
	for i := range c.all {
		p, next := &c.all[i], c.all[(i+1)%3].address
		_ = p.raft.Load().LeadershipTransferToServer(raft.ServerID(next), raft.ServerAddress(next)).Error()
		c.restart(p, withHawser)
	}
}

// closeStreams does what the program does after a change of its certificate.
func (c *programs) closeStreams() {
	for i := range c.all {
		c.all[i].hawser.CloseStreams()
	}
	c.settle()
}

// expectFastElection stops the leader without a transfer. On a busy machine, timers can come first.
func (c *programs) expectFastElection() {
	before := len(c.log.String())
	until(c.t, "an election is fast", func() bool {
		for i := range c.all {
			until(c.t, "Hawser connects all members", func() bool {
				return len(member{transport: c.all[i].hawser}.list()) == len(c.all) &&
					(i == 0 || c.all[i].hawser.routes.hasUsable(c.all[0].address))
			})
		}
		for i := range c.all {
			if p := &c.all[i]; p.raft.Load().State() == raft.Leader {
				c.restart(p, true)
				break
			}
		}
		return strings.Contains(c.log.String()[before:], "is the new leader")
	})
}

func TestProgramWithSharedPortMovesToHawserAndBack(t *testing.T) {
	for name, security := range map[string]*tls.Config{"plain text": nil, "TLS": oneCertificate(t)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := &programs{t: t, security: security}
			founders := c.found()
			for client := range 4 {
				go c.write(client)
			}
			c.settle()
			for _, step := range []struct {
				name string
				run  func()
			}{
				{"restarts without Hawser", func() { c.move(false) }}, {"move to Hawser", func() { c.move(true) }},
				{"CloseStreams", c.closeStreams}, {"stop of the leader", c.expectFastElection}, {"move back", func() { c.move(false) }},
			} {
				step.run()
				c.mu.Lock()
				t.Logf("%s: longest pause %v, %d writes so far", step.name, c.longestPause, len(c.acknowledged))
				c.longestPause = 0
				c.mu.Unlock()
			}
			if got := c.all[3].raft.Load().GetConfiguration().Configuration().Servers; !slices.Equal(got, founders) {
				t.Errorf("the configuration is %v", got)
			}
			if strings.Contains(c.log.String(), "unknown rpc type") {
				t.Error("a server without Hawser has got a connection of Hawser: ", &c.log)
			}
		})
	}
}
