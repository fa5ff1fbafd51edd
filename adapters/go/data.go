package hawser

import (
	"context"
	"encoding/binary"
	"io"
	"math"
	"os"
)

// A call with data consists of a snapshot of dataGroup, whose index is a number, and a call of dataEndpoint. The
// request has the number (8 bytes), the length of the name of the endpoint (1 byte), the name, and the request.
const (
	dataGroup    = math.MaxUint64
	dataEndpoint = "hawser.data"
)

// dataFile is the data of a call that has not arrived yet.
type dataFile struct {
	number uint64
	path   string
}

// CallWithData sends size bytes of data and a request, and waits for the response. The data can have any size, and
// arrive as Request.File. One call of this kind can be made to a node at a time.
func (n *Node) CallWithData(ctx context.Context, node uint64, endpoint string, request []byte, data io.Reader, size int64) ([]byte, error) {
	if err := n.checkRequest(endpoint, len(request)); err != nil {
		return nil, err
	}
	n.mu.Lock()
	n.lastTag++
	number := n.lastTag
	n.mu.Unlock()
	// A node receives one snapshot for each group and To at a time, so each caller has its own To.
	m := &Message{Type: 7, To: n.id, Index: number}
	if err := n.SendSnapshot(ctx, node, dataGroup, m, data, size); err != nil {
		return nil, err
	}
	call := binary.LittleEndian.AppendUint64(nil, number)
	call = append(append(call, byte(len(endpoint))), endpoint...)
	return n.Call(ctx, node, dataEndpoint, append(call, request...))
}

// keepData keeps the file for the next call of a node.
func (n *Node) keepData(from, number uint64, path string) {
	n.mu.Lock()
	earlier := n.files[from]
	n.files[from] = dataFile{number, path}
	n.mu.Unlock()
	_ = os.Remove(earlier.path)
}

func (n *Node) handleWithData(r *Request) {
	n.mu.Lock()
	data := n.files[r.From]
	delete(n.files, r.From)
	n.mu.Unlock()
	file, err := os.Open(data.path)
	_ = os.Remove(data.path) // The file exists until it is closed.
	if err != nil {
		r.Fail(RequestError, "the data of the call is missing")
		return
	}
	r.File = file
	if len(r.Data) < 9 || binary.LittleEndian.Uint64(r.Data) != data.number || len(r.Data) < 9+int(r.Data[8]) {
		r.Fail(RequestError, "the call does not belong to the data")
		return
	}
	name, request := r.Data[9:9+int(r.Data[8])], r.Data[9+int(r.Data[8]):]
	r.Data = request
	n.handleRequest(name, r)
}
