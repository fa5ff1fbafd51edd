package rafthttp

// Finds the hosts at which etcd listens for peers. Hawser accepts connections at the same hosts.

import (
	"fmt"
	"net"
	"net/url"
	"sort"
	"strings"
	"sync"

	"go.etcd.io/etcd/pkg/types"
)

const loopbackHost = "127.0.0.1"

// listenURLs has the URLs at which the members in this process listen for peers.
var listenURLs = struct {
	sync.Mutex
	byMember map[string][]url.URL // By the key of the member's peer URLs.
	opened   []url.URL            // The arguments of NewListener.
}{byMember: make(map[string][]url.URL)}

// SetListenURLs records where the member with the peer URLs `advertised` listens for peers.
// overlay.py adds a call of this function to etcd's package embed.
func SetListenURLs(advertised, listening []url.URL) {
	listenURLs.Lock()
	defer listenURLs.Unlock()
	listenURLs.byMember[keyOfURLs(advertised)] = append([]url.URL(nil), listening...)
}

func addOpenedURL(u url.URL) {
	listenURLs.Lock()
	defer listenURLs.Unlock()
	listenURLs.opened = append(listenURLs.opened, u)
}

func keyOfURLs(urls types.URLs) string {
	texts := urls.StringSlice()
	sort.Strings(texts)
	return strings.Join(texts, ",")
}

// listenURLsOf returns where the member with these peer URLs listens, or nil if this is unknown.
func listenURLsOf(advertised types.URLs) []url.URL {
	listenURLs.Lock()
	defer listenURLs.Unlock()
	if urls, ok := listenURLs.byMember[keyOfURLs(advertised)]; ok {
		return urls
	}
	return listenURLs.opened
}

// hostOf returns the host of a peer URL. URLs of unix sockets belong to this machine.
func hostOf(u url.URL) string {
	if strings.HasPrefix(u.Scheme, "unix") || u.Hostname() == "localhost" {
		return loopbackHost
	}
	return u.Hostname()
}

// listenHosts returns the hosts at which a member accepts connections, each of them once. If
// `listening` is empty, a program has opened the listeners itself, and the IP addresses in the peer
// URLs are used. A name in a peer URL does not show at which interfaces such a program listens.
func listenHosts(advertised types.URLs, listening []url.URL) ([]string, error) {
	if len(listening) == 0 {
		for _, u := range advertised {
			if net.ParseIP(hostOf(u)) != nil {
				listening = append(listening, u)
			}
		}
	}
	var hosts []string
	for _, u := range listening {
		host := hostOf(u)
		ip := net.ParseIP(host)
		if host == "" || ip.IsUnspecified() {
			return []string{anyHost()}, nil
		}
		if ip != nil {
			host = ip.String()
		}
		hosts = appendIfNew(hosts, host)
	}
	if len(hosts) == 0 {
		return nil, fmt.Errorf("hawser: the peer URLs %q have no IP address, and it is unknown "+
			"where etcd listens for peers; set HAWSER_OPTIONS=listen_address=IP:PORT",
			advertised.String())
	}
	return hosts, nil
}

func appendIfNew(list []string, text string) []string {
	for _, other := range list {
		if other == text {
			return list
		}
	}
	return append(list, text)
}

// listenAddressOf returns the value of the option listen_address for these hosts.
func listenAddressOf(hosts []string) string {
	var addresses []string
	for _, host := range hosts {
		addresses = append(addresses, net.JoinHostPort(host, "0"))
	}
	return strings.Join(addresses, ",")
}

// anyHost returns the address of all interfaces, with IPv6 if this machine has it.
func anyHost() string {
	listener, err := net.Listen("tcp6", "[::]:0")
	if err != nil {
		return "0.0.0.0"
	}
	listener.Close()
	return "::"
}
