//go:build !go1.22

package hawser

// pinner replaces runtime.Pinner, which Go lacks before 1.21, and which takes only Go's own memory in
// 1.21. These releases never move what is on the heap, so a reference from the heap is enough.
type pinner struct{ data []*byte }

func (p *pinner) Pin(data *byte) { p.data = append(p.data, data) }
func (p *pinner) Unpin()         { p.data = nil }
