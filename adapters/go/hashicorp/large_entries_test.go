package hashicorp

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"hawser"
)

func TestEntryAboveWindowCommitsBetweenSmallOnes(t *testing.T) {
	t.Parallel()
	limited := func() *server { return newServerWith(t, newTransport(t, lowMemoryOption)) }
	commands := [][]byte{{1}, bytes.Repeat([]byte{2}, lowMemory/3), {3}, bytes.Repeat([]byte{4}, lowMemory), {5}}
	servers := formCluster(t, limited(), limited(), newServer(t))
	var last raft.ApplyFuture
	for _, command := range commands {
		last = servers[0].Apply(command, patience)
	}
	must(t, resultOf(t, last))
	// A new server gets the entries without a pipeline.
	late := limited()
	must(t, servers[0].AddVoter(raft.ServerID(late.address), late.address, 0, patience).Error())
	for _, s := range append(servers, late) {
		until(t, "every server has all entries", func() bool { return len(s.fsm.Logs()) == len(commands) })
		if !reflect.DeepEqual(s.fsm.Logs(), commands) {
			t.Error("a command has changed")
		}
	}
}

func TestEntryAboveLimitOfEitherServerFailsAtOnceAndOtherRequestsGoOn(t *testing.T) {
	limited, usual := newTransport(t, "message_bytes_max=65536"), newTransport(t)
	for leader, follower := range map[*Transport]*Transport{limited: usual, usual: limited} {
		follower.SetHeartbeatHandler(accept)
		c := connect(t, leader, follower)
		err := resultOf(t, startAppends(t, c, appendOf(1, 65536))[0])
		if !hasStatus(err, hawser.NotSent) || !strings.Contains(err.Error(), "too large") {
			t.Error(err)
		}
		must(t, sendHeartbeat(leader, follower, 2))
		next := startAppends(t, c, appendOf(1, 10))[0]
		accept(receive(t, follower.Consumer()))
		must(t, resultOf(t, next))
	}
}

func TestTimeForResponseGrowsOnlyWithLargeEntries(t *testing.T) {
	s := stream{flight: []sentPart{{bytes: bytesPerTimeout - 1}, {bytes: bytesPerTimeout - 1}}}
	usual := s.timeoutsAllowed()
	s.flight = append(s.flight, sentPart{bytes: 2 * bytesPerTimeout})
	if usual != 1 || s.timeoutsAllowed() != 3 {
		t.Error(usual, s.timeoutsAllowed())
	}
}
