package hawser

import (
	"errors"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expectError(t *testing.T, err, kind error, text string) {
	t.Helper()
	if !errors.Is(err, kind) || !strings.Contains(err.Error(), text) {
		t.Errorf("%v instead of %q with %q", err, kind, text)
	}
}

func TestErrorsOfSetupHaveKinds(t *testing.T) {
	node := create(t, 1, Handler{}, nil)
	_, err := New(Options{NodeID: 2, Cluster: "test", Listen: node.Address()}, Handler{})
	expectError(t, err, ErrListen, node.Address())
	_, err = New(Options{NodeID: 2, Cluster: "no spaces"}, Handler{})
	expectError(t, err, ErrOptions, "cluster_id")
	_, err = New(Options{NodeID: 2, Cluster: "test\nnode_id=3"}, Handler{})
	expectError(t, err, ErrOptions, "line break")
	expectError(t, node.SetPeer(2, "no port"), ErrPeer, "no port")
}

func TestDrainedPeerHasErrorOfItsOwn(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.51.1:0")
	must(t, err)
	listener.Close()
	admin, token := listener.Addr().String(), filepath.Join(t.TempDir(), "token")
	must(t, os.WriteFile(token, []byte("0123456789abcdef"), 0o600))
	from := create(t, 1, Handler{}, map[string]string{"admin_address": admin, "change_token_file": token})
	connect(t, from, 2, Handler{})
	prefix, err := exec.Command("pkg-config", "--variable=prefix", "hawser-c").Output()
	must(t, err)
	drain := exec.Command(strings.TrimSpace(string(prefix))+"/bin/hawserctl", "--address="+admin,
		"--token_file="+token, "--timeout_seconds=60", "drain", "2")
	if output, err := drain.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}

	e := Envelope{Node: 2, Message: Message{Type: MsgApp, To: 2, Entries: []Entry{{Data: make([]byte, 1<<20)}}}}
	call := from.Go(2, "none", nil, Normal, patience)
	receive(t, call.Done)
	for _, err := range []error{
		from.SendEnvelope(&e), from.SendBatch([]Envelope{e})[0], from.SendHeld(2, 0, &e.Message), call.Refusal} {
		expectError(t, err, ErrDrained, "drained")
	}
}

func TestTypedOptionsAreAcceptedAndDoNotChangeOriginal(t *testing.T) {
	original := Options{NodeID: 1, Cluster: "test", More: map[string]string{" peers_max ": "9"}}
	options := original.WithPeersMax(3).WithChecksums(true).WithCompression(CompressionAuto).
		WithLinkPolicy(LinkPolicyGRPC).WithPeerSilent(3*time.Second+1).WithQueueDelay(time.Millisecond).
		WithAdvertisedAddresses("127.0.0.1:1", "127.0.0.1:2")
	expected := map[string]string{"peers_max": "3", "checksums": "true", "compression": "auto",
		"link_policy": "grpc", "peer_silent_ms": "3001", "queue_delay_us": "1000",
		"advertised_addresses": "127.0.0.1:1,127.0.0.1:2"}
	if !maps.Equal(options.More, expected) || len(original.More) != 1 {
		t.Errorf("%v from %v", options.More, original.More)
	}
	node, err := New(options, Handler{})
	must(t, err)
	node.Close()
	_, err = New(options.WithPeerIdle(-1), Handler{})
	expectError(t, err, ErrOptions, "peer_idle_ms")
	more := options.WithTLSIdentities(map[string]uint64{"spiffe://b": 2, "a": 1}).More
	if more["tls_identities"] != "a:1,spiffe://b:2" {
		t.Errorf("%v", more)
	}
}
