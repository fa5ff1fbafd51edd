// This is the member program for etcd. See docs/internals/situations.md. Its import paths are those
// of etcd 3.4, which adapters/etcd/overlay.py changes for other versions.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/embed"
	"go.etcd.io/etcd/etcdserver/api/v3client"
)

const (
	requestTimeout = 10 * time.Second
	retryPause     = 200 * time.Millisecond
	entryPrefix    = "entry/"
	ballastPrefix  = "ballast/"
	never          = 1 << 60
	stallMsMin     = 1000

	clientPortOffset = 200
	requestBytesMax  = 1024 * mib // The default is 1.5 MiB.
	bytesPerTimeout  = 32 * mib   // A write can take one more requestTimeout for each.

	// The ballast is written as entries, which must fit the lowest message_bytes_max of a soak.
	ballastPerMiB = 8
)

var (
	errNotStarted = errors.New("etcd has not started")
	errNotLeader  = errors.New("the member does not lead")
	errStopped    = errors.New("etcd has stopped")
)

// forwardsWrites is true if a follower with a durable log takes writes.
var forwardsWrites = os.Getenv("MEMBER_FORWARD") != ""

type running struct {
	*embed.Etcd
	client *clientv3.Client
}

func (r *running) leads() bool { return r.Server.Leader() == r.id() }

// hasStopped is also true for a removed member, which closes its database by itself.
func (r *running) hasStopped() bool {
	select {
	case <-r.Server.StopNotify():
		return true
	default:
		return false
	}
}

type server struct {
	lease     lease
	logFile   string
	isStalled atomic.Bool
	stopping  sync.RWMutex            // etcd panics in a local read that follows Stop.
	etcd      atomic.Pointer[running] // Nil until the cluster knows a member that joins.
}

// urlOf returns the peer URL of an address.
func urlOf(address string) string {
	if tlsDirectory != "" {
		return "https://" + address
	}
	return "http://" + address
}

func peerSecurity() map[string]any {
	if tlsDirectory == "" {
		return map[string]any{}
	}
	return map[string]any{
		"trusted-ca-file":  tlsFile("ca"),
		"cert-file":        tlsFile("cert"),
		"key-file":         tlsFile("key"),
		"client-cert-auth": true,
	}
}

// hawserEnvironment returns the value of HAWSER_OPTIONS.
func hawserEnvironment(c commandLine) string {
	var options []string
	for name, value := range c.hawserOptions() {
		if !strings.HasPrefix(name, "tls_") { // The adapter uses etcd's TLS.
			options = append(options, name+"="+value)
		}
	}
	// On etcd's port, Hawser uses RDMA only on request.
	if os.Getenv("HAWSER_CARD") != "" && c.hawserOptions()["rdma_listen_address"] == "" {
		options = append(options, "rdma_listen_address=0.0.0.0:0")
	}
	return strings.Join(options, " ")
}

// configOf uses a file, whose keys are the same in all versions of etcd.
func (s *server) configOf(c commandLine) *embed.Config {
	var members []string
	for id, address := range c.members {
		members = append(members, id+"="+urlOf(address))
	}
	state := "existing"
	if c.mode == "found" {
		state = "new"
	}
	path := filepath.Join(c.directory, "config.json")
	check(os.WriteFile(path, must(json.Marshal(map[string]any{
		"name":                          c.id,
		"data-dir":                      c.directory,
		"listen-peer-urls":              urlOf(c.listenAddress()),
		"initial-advertise-peer-urls":   urlOf(c.address),
		"listen-client-urls":            "http://" + c.localAddress(clientPortOffset),
		"advertise-client-urls":         "http://" + c.localAddress(clientPortOffset),
		"initial-cluster":               strings.Join(members, ","),
		"initial-cluster-state":         state,
		"strict-reconfig-check":         false,
		"pre-vote":                      true,
		"max-request-bytes":             requestBytesMax,
		"snapshot-count":                1 << 30,
		"unsafe-no-fsync":               logKind == "", // No situation ends the kernel.
		"peer-transport-security":       peerSecurity(),
		"initial-election-tick-advance": !isDurable, // It could end a lease early.
		"logger":                        "zap",
		"log-outputs":                   []string{"stderr", s.logFile},
	})), 0o600))
	config := must(embed.ConfigFromFile(path))
	if ms := os.Getenv("MEMBER_ELECTION_MS"); ms != "" {
		config.ElectionMs = uint(must(strconv.ParseUint(ms, 10, 32)))
	}
	return config
}

func (s *server) start(c commandLine) {
	if _, err := os.Stat(s.logFile); err == nil && isDurable {
		time.Sleep(leaseTime) // After a restart, Raft votes although it may just have renewed a lease.
	}
	etcd, err := embed.StartEtcd(s.configOf(c))
	for ; err != nil && c.mode == "join"; etcd, err = embed.StartEtcd(s.configOf(c)) {
		log.Print(err)
		time.Sleep(retryPause)
	}
	check(err)
	s.etcd.Store(&running{etcd, v3client.New(etcd.Server)})
	if isDurable {
		go s.renewLease(s.etcd.Load())
	}
}

// call runs a request with the usual time limit.
func (s *server) call(request func(context.Context, *running) error) error {
	return s.callWithin(requestTimeout, request)
}

func (s *server) callWithin(limit time.Duration, request func(context.Context, *running) error) error {
	etcd := s.etcd.Load()
	if etcd == nil {
		return errNotStarted
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return request(ctx, etcd)
}

func (s *server) status() (bool, uint64, uint64) {
	etcd := s.etcd.Load()
	if etcd == nil {
		return false, 0, 0
	}
	return etcd.leads(), etcd.Server.Term(), etcd.Server.AppliedIndex()
}

// local returns the numbers of the values that this member has, in the order of their writing.
func (s *server) local(prefix string) (numbers []uint64, err error) {
	s.stopping.RLock()
	defer s.stopping.RUnlock()
	err = s.call(func(ctx context.Context, etcd *running) error {
		if etcd.hasStopped() {
			return errStopped
		}
		response, err := etcd.client.Get(ctx, prefix, clientv3.WithPrefix(),
			clientv3.WithSerializable(),
			clientv3.WithSort(clientv3.SortByModRevision, clientv3.SortAscend))
		if err != nil {
			return err
		}
		for _, pair := range response.Kvs {
			numbers = append(numbers, numberOf(pair.Value))
			if fieldsFile != nil {
				must(fmt.Fprintf(fieldsFile, "%d Key=%s CreateRevision=%d Version=%d Lease=%d\n",
					pair.ModRevision, pair.Key, pair.CreateRevision, pair.Version, pair.Lease))
			}
			if prefix == entryPrefix && pair.Version > 1 { // The entry was applied twice.
				numbers = append(numbers, numberOf(pair.Value))
			}
		}
		return nil
	})
	return numbers, err
}

func (s *server) history() ([]uint64, error) {
	ballast, err := s.local(ballastPrefix)
	if err != nil {
		return nil, err
	}
	for _, number := range ballast {
		if number == 0 {
			log.Fatal("a snapshot was damaged")
		}
	}
	return s.local(entryPrefix)
}

func (s *server) put(prefix string, number uint64, value []byte) error {
	limit := requestTimeout * time.Duration(1+len(value)/bytesPerTimeout)
	return s.callWithin(limit, func(ctx context.Context, etcd *running) error {
		_, err := etcd.client.Put(ctx, fmt.Sprint(prefix, number), string(value))
		return err
	})
}

func (s *server) write(number uint64, entry []byte) error {
	if !isDurable {
		return s.put(entryPrefix, number, entry)
	}
	return s.call(func(ctx context.Context, etcd *running) error {
		if !forwardsWrites && !etcd.leads() {
			return errNotLeader
		}
		_, err := etcd.client.Txn(ctx).Then(
			clientv3.OpPut(fmt.Sprint(entryPrefix, number), string(entry)),
			clientv3.OpPut(lastKey, string(entry[:numberBytes]))).Commit()
		return err
	})
}

func (s *server) length() (length uint64, err error) {
	err = s.call(func(ctx context.Context, etcd *running) error {
		response, err := etcd.client.Get(ctx, entryPrefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
		if err == nil {
			length = uint64(response.Count)
		}
		return err
	})
	return length, err
}

// verify reads a key, for which the leader sends heartbeats and waits for a majority.
func (s *server) verify() error {
	return s.call(func(ctx context.Context, etcd *running) error {
		_, err := etcd.client.Get(ctx, "absent")
		return err
	})
}

func (s *server) add(_, address string) error {
	return s.call(func(ctx context.Context, etcd *running) error {
		for _, member := range etcd.Server.Cluster().Members() {
			if member.PeerURLs[0] == urlOf(address) {
				return nil // An earlier attempt has succeeded.
			}
		}
		_, err := etcd.client.MemberAdd(ctx, []string{urlOf(address)})
		return err
	})
}

// idOf returns the id that etcd has given to a member, or 0.
func (r *running) idOf(name string) uint64 {
	for _, member := range r.Server.Cluster().Members() {
		if member.Name == name {
			return uint64(member.ID)
		}
	}
	return 0
}

func (s *server) move(name, address string) error {
	return s.call(func(ctx context.Context, etcd *running) error {
		_, err := etcd.client.MemberUpdate(ctx, etcd.idOf(name), []string{urlOf(address)})
		return err
	})
}

func (s *server) remove(name string) error {
	return s.call(func(ctx context.Context, etcd *running) (err error) {
		if id := etcd.idOf(name); id != 0 {
			_, err = etcd.client.MemberRemove(ctx, id)
		} else if etcd.idOf("") != 0 {
			err = errors.New("a new member has not published its name yet")
		}
		return err
	})
}

// snapshot changes options of the running server, because etcd has no function for this.
// etcd drops no entries for 30 s after sending a snapshot.
func (s *server) snapshot(ballastMiB uint64) error {
	ballast, err := s.local(ballastPrefix)
	for done := uint64(len(ballast)) / ballastPerMiB; err == nil && done < ballastMiB; done++ {
		_, err = repeat(forever, ballastPerMiB, ballastPerMiB, func(i uint64) error {
			number := done*ballastPerMiB + i + 1
			return s.put(ballastPrefix, number, entryOf(number, mib/ballastPerMiB))
		})
	}
	if err != nil {
		return err
	}
	etcd := s.etcd.Load()
	config, before := &etcd.Server.Cfg, etcd.firstIndex()
	config.SnapshotCatchUpEntries = 1
	config.SnapshotCount = 1
	time.Sleep(retryPause)
	config.SnapshotCount = never
	time.Sleep(retryPause)
	config.SnapshotCatchUpEntries = never // etcd 3.7 would go on to drop its log every 100 entries.
	if etcd.firstIndex() == before {
		return errors.New("etcd has kept its log")
	}
	return nil
}

// slowDisk can only stall etcd's database and let it continue, because its log has no hook.
func (s *server) slowDisk(msPerEntry uint64) error {
	if msPerEntry != 0 && msPerEntry < stallMsMin {
		return errUnsupported
	}
	return s.call(func(_ context.Context, etcd *running) error {
		if wasStalled := s.isStalled.Swap(msPerEntry != 0); !wasStalled && msPerEntry != 0 {
			go s.stall(etcd.Server.Backend().BatchTx())
		}
		return nil
	})
}

func (s *server) stall(database sync.Locker) {
	database.Lock()
	defer database.Unlock()
	for s.isStalled.Load() {
		time.Sleep(10 * time.Millisecond)
	}
}

func main() {
	c := parseCommandLine()
	// The build of this program decides which transport it has.
	check(os.Setenv("HAWSER_OPTIONS", hawserEnvironment(c)))
	s := &server{logFile: filepath.Join(c.directory, "log")}
	go s.start(c)
	serve(s)
	s.isStalled.Store(false)
	s.lease.abandoned.Store(true)
	s.stopping.Lock()
	if etcd := s.etcd.Load(); etcd != nil {
		etcd.Server.Stop() // Close would wait until a member that has just started has a leader.
	}
}
