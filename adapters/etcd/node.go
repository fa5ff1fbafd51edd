package rafthttp

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"go.etcd.io/etcd/etcdserver/api/snap"
	"go.etcd.io/etcd/pkg/transport"
	"go.etcd.io/etcd/pkg/types"

	"go.uber.org/zap"

	"hawser"
)

// localNode is the Hawser node of this member, with its files and goroutines. All parts of the transport
// share it, and its fields do not change after open.
type localNode struct {
	*hawser.Node
	id, cluster types.ID
	raft        Raft
	warnings    *warnings
	hasPort     bool            // True if the node listens at a port of its own.
	advertised  []string        // The option advertised_addresses.
	directory   string          // Of arriving snapshots. Empty unless open has made it.
	identity    *identity       // nil without TLS
	ctx         context.Context // Ends with Stop.
	cancel      context.CancelFunc
	running     sync.WaitGroup
}

func newLocalNode(id, cluster types.ID, raft Raft, logger *zap.Logger) *localNode {
	ctx, cancel := context.WithCancel(context.Background())
	return &localNode{id: id, cluster: cluster, raft: raft, warnings: newWarnings(logger), ctx: ctx, cancel: cancel}
}

// joiningEndpoints are those that a leader calls, which may have joined while this member was away.
var joiningEndpoints = []string{installedEndpoint}

// optionsOfEnvironment returns the options in the environment variable HAWSER_OPTIONS, which are
// separated by spaces, such as "admin_address=127.0.0.1:7101".
func optionsOfEnvironment() map[string]string {
	options := make(map[string]string)
	for _, option := range strings.Fields(os.Getenv("HAWSER_OPTIONS")) {
		name, value, _ := strings.Cut(option, "=")
		options[name] = value
	}
	return options
}

// open creates the node.
func (n *localNode) open(tlsInfo transport.TLSInfo, snapshotter *snap.Snapshotter,
	dial func(context.Context, string) (net.Conn, error), handler hawser.Handler) error {
	chosen := optionsOfEnvironment()
	if _, ok := chosen["listen_address"]; !ok {
		chosen["listen_address"] = hawser.NoListener
	}
	n.hasPort = chosen["listen_address"] != hawser.NoListener
	if !n.hasPort && chosen["link_policy"] == "rdma" && chosen["rdma_listen_address"] == "" {
		chosen["rdma_listen_address"] = "0.0.0.0:0"
	}
	options, err := n.securityOptions(tlsInfo)
	if err != nil {
		return err
	}
	// Raft accepts appends of any length, and a response confirms all entries up to its index.
	options["merge_runs"] = "true"
	// The node handles full queues and repeated probes, and cuts appends that exceed its limits.
	options["flow_rules"] = "true"
	if _, ok := chosen["snapshot_directory"]; !ok {
		if n.directory, err = makeSnapshotDirectory(snapshotter); err != nil {
			return fmt.Errorf("hawser: cannot make the directory for snapshots: %w", err)
		}
		options["snapshot_directory"] = n.directory
	}
	for name, value := range chosen {
		options[name] = value
	}
	n.advertised = splitAddresses(options["advertised_addresses"])
	n.Node, err = hawser.New(hawser.Options{NodeID: uint64(n.id), Cluster: n.cluster.String(),
		Logger: n.warnings.Logger, Dial: dial, More: options, JoiningEndpoints: joiningEndpoints}, handler)
	return err
}

// securityOptions returns the options for links that do not pass the peer port, and makes the identity
// that these need with TLS.
func (n *localNode) securityOptions(tlsInfo transport.TLSInfo) (map[string]string, error) {
	if tlsInfo.Empty() {
		return map[string]string{"allow_insecure_network": "true"}, nil
	}
	config, err := tlsInfo.ServerConfig()
	if err != nil {
		return nil, err
	}
	// A member without a port must start with any rules. It only connects to ports that others have opened.
	rules, err := tlsRulesOf(config)
	if err != nil && n.hasPort {
		return nil, err
	}
	followed := certificateFiles{certificate: tlsInfo.CertFile, trusted: readCertificates(tlsInfo.TrustedCAFile)}
	if client, err := tlsInfo.ClientConfig(); err != nil || client.InsecureSkipVerify { // As with --peer-auto-tls.
		followed = certificateFiles{}
	}
	if n.identity, err = newIdentity(n.cluster, n.id, rules.needRSA(), followed); err != nil {
		return nil, fmt.Errorf("hawser: cannot make a certificate: %w", err)
	}
	n.spawn(func() { n.identity.follow(n.ctx, n.warnings) })
	options := n.identity.options()
	rules.addTo(options)
	return options, nil
}

// spawn runs a function on a goroutine for which release waits.
func (n *localNode) spawn(task func()) {
	n.running.Add(1)
	go func() {
		defer n.running.Done()
		task()
	}()
}

// step gives a message to Raft.
func (n *localNode) step(m *hawser.Message) error {
	converted, err := fromHawser(m)
	if err != nil {
		return err
	}
	return n.raft.Process(n.ctx, converted)
}

// release stops the node and its goroutines, and frees what open has made, also after an error.
func (n *localNode) release() {
	n.cancel()
	if n.Node != nil {
		n.Close()
	}
	n.running.Wait()
	if n.identity != nil {
		n.identity.close()
	}
	if n.directory != "" {
		n.warnings.checkRemoval(os.RemoveAll(n.directory))
	}
}

func splitAddresses(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

// makeSnapshotDirectory makes an empty directory for arriving snapshots, and returns its path. The
// directory is next to that of the snapshotter, because etcd warns about unknown files in the
// latter. Returns "" without a snapshotter, so that the node refuses files.
//
// The node makes the directory again if it vanishes, and release removes it. A directory that the
// option snapshot_directory names is neither emptied nor removed.
func makeSnapshotDirectory(snapshotter *snap.Snapshotter) (string, error) {
	if snapshotter == nil {
		return "", nil
	}
	if snap.DirectoryOf(snapshotter) == "" {
		return "", errors.New("the snapshotter has no directory; set HAWSER_OPTIONS=snapshot_directory=PATH")
	}
	directory, err := filepath.Abs(snap.DirectoryOf(snapshotter))
	if err != nil {
		return "", err
	}
	directory += ".hawser"
	if err = os.RemoveAll(directory); err != nil {
		return "", err
	}
	return directory, os.MkdirAll(directory, 0700)
}
