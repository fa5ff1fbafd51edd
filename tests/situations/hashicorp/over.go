package main

import (
	"maps"
	"net"
	"os"
	"strings"

	"github.com/hashicorp/raft"

	"hawser"
	"hawser/hashicorp"
)

// overLayer returns Hawser over the connections of the member, which has its own TLS.
func overLayer(c commandLine, config *raft.NetworkTransportConfig, advertised net.Addr) raft.Transport {
	if config.Stream == nil {
		config.Stream = must(hashicorp.ListenTCP(c.listenAddress(), advertised))
	}
	options := c.hawserOptions()
	maps.DeleteFunc(options, func(name, _ string) bool {
		return strings.HasPrefix(name, "tls_") || name == "allow_insecure_network"
	})
	if os.Getenv("HAWSER_CARD") != "" && options["rdma_listen_address"] == "" {
		options["rdma_listen_address"] = c.listenAddress()
	}
	return must(hashicorp.NewOver(config, hawser.Options{Cluster: "situations", More: options}))
}
