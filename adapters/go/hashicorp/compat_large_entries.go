package hashicorp

// Servers before Hawser 0.2.2 cannot receive an entry above message_bytes_max.

import (
	"errors"
	"log/slog"
)

var errTakesNoContent = errors.New("an entry exceeds message_bytes_max, " +
	"and the server needs Hawser 0.2.2 or later to receive it")

// refuse returns the error for an entry that a node cannot receive. Raft repeats the entry, so only
// powers of two are logged.
func (o *outgoingEntries) refuse(node uint64) error {
	if count := o.refusals.Add(1); count&(count-1) == 0 {
		o.transport.log(slog.LevelError, "cannot replicate to a server",
			"server", o.transport.members.nameOf(node), "peer", node, "error", errTakesNoContent,
			"count", count, "component", "hawser")
	}
	return errTakesNoContent
}
