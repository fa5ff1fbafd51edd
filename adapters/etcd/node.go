package rafthttp

// Creates the Hawser node of a member, and what the node needs.

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"go.etcd.io/etcd/etcdserver/api/snap"

	"hawser"
)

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

// createNode creates the node. After an error, the caller must call releaseNode.
func (t *Transport) createNode() (err error) {
	chosen := optionsOfEnvironment()
	if _, ok := chosen["listen_address"]; !ok {
		chosen["listen_address"] = hawser.NoListener
	}
	t.hasPort = chosen["listen_address"] != hawser.NoListener
	if !t.hasPort && chosen["link_policy"] == "rdma" && chosen["rdma_listen_address"] == "" {
		chosen["rdma_listen_address"] = "0.0.0.0:0"
	}
	t.hasRDMA = chosen["rdma_listen_address"] != ""
	options, err := t.securityOptions()
	if err != nil {
		return err
	}
	// Raft accepts appends of any length, and a response confirms all entries up to its index.
	options["merge_runs"] = "true"
	if _, ok := chosen["snapshot_directory"]; !ok {
		if t.directory, err = makeSnapshotDirectory(t.Snapshotter); err != nil {
			return fmt.Errorf("hawser: cannot make the directory for snapshots: %w", err)
		}
		options["snapshot_directory"] = t.directory
	}
	for name, value := range chosen {
		options[name] = value
	}
	t.advertised = splitAddresses(options["advertised_addresses"])
	t.limits = limitsOfOptions(options)
	t.node, err = hawser.New(hawser.Options{NodeID: uint64(t.ID), Cluster: t.ClusterID.String(),
		Logger: t.warnings.Logger, Dial: t.dialPeerURL, More: options}, t.handler())
	return err
}

// securityOptions returns the options for links that do not pass the peer port, and makes the identity
// that these need with TLS.
func (t *Transport) securityOptions() (map[string]string, error) {
	if t.TLSInfo.Empty() {
		return map[string]string{"allow_insecure_network": "true"}, nil
	}
	config, err := t.TLSInfo.ServerConfig()
	if err != nil {
		return nil, err
	}
	// A member without a port must start with any rules. It only connects to ports that others have opened.
	rules, err := tlsRulesOf(config)
	if err != nil && t.hasPort {
		return nil, err
	}
	if t.identity, err = newIdentity(t.ClusterID, t.ID, rules.needRSA()); err != nil {
		return nil, fmt.Errorf("hawser: cannot make a certificate: %w", err)
	}
	options := t.identity.options()
	rules.addTo(options)
	return options, nil
}

// releaseNode frees what createNode has made for the node, which must have stopped.
func (t *Transport) releaseNode() {
	if t.identity != nil {
		t.identity.close()
	}
	if t.directory != "" {
		os.RemoveAll(t.directory)
	}
}

func splitAddresses(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

// makeSnapshotDirectory makes an empty directory for arriving snapshots, and returns its path. The
// directory is next to that of the snapshotter, because etcd warns about unknown files in the
// latter. Returns "" without a snapshotter, so that the node refuses files.
//
// The node makes the directory again if it vanishes, and releaseNode removes it. A directory that the
// option snapshot_directory names is neither emptied nor removed.
func makeSnapshotDirectory(snapshotter *snap.Snapshotter) (string, error) {
	if snapshotter == nil {
		return "", nil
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
