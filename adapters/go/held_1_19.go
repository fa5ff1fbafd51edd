//go:build !go1.22

package hawser

// SendHeld copies all entries, because this version of Go cannot lend all kinds of memory to C.
func (n *Node) SendHeld(node, group uint64, m *Message) error {
	return n.send(parcelOf(node, group, m))
}

type heldMessages struct{}

func (*heldMessages) release(uint64) {}
