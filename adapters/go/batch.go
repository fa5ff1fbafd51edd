package hawser

// #include "hawser/adapters/c/hawser.h"
import "C"

import "unsafe"

// sendBatchBytes limits the buffer of a batch, because many messages can share large entries.
const sendBatchBytes = 16 << 20

// SendBatch sends messages of any groups to any nodes, which costs less than sending them one by one.
// It never blocks, and copies the messages, so the batch can be used again. It allocates nothing for
// each message. Returns nil if all were accepted, and otherwise the result of each.
func (n *Node) SendBatch(batch []Envelope) []error {
	results := batchResults{count: len(batch)}
	for begin := 0; begin < len(batch); {
		if err := n.checkMessage(batch[begin].parcel()); err != nil {
			results.set(begin, err)
			begin++
			continue
		}
		end, bytes := begin+1, batch[begin].parcel().size()
		for ; end < len(batch) && batch[end].parcel().fits(); end++ {
			size := batch[end].parcel().size()
			if bytes+size > sendBatchBytes {
				break
			}
			bytes += size
		}
		b := newBuffer(bytes)
		for i := begin; i < end; i++ {
			b.addMessage(batch[i].parcel())
		}
		b.sendRecords(n, begin, &results)
		b.free()
		begin = end
	}
	return results.each
}

// batchResults has the results of a batch, and needs no memory until a message is refused.
type batchResults struct {
	count int
	each  []error
}

func (r *batchResults) set(position int, err error) {
	if err == nil {
		return
	}
	if r.each == nil {
		r.each = make([]error, r.count)
	}
	r.each[position] = err
}

// sendRecords passes all records to Hawser, and stores their results from position on.
func (b *buffer) sendRecords(n *Node, position int, results *batchResults) {
	if C.hawser_send(n.c, unsafe.Pointer(&b.words[0]), C.size_t(b.used)) == 0 {
		return
	}
	for read := 0; read < b.used; position++ {
		record := (*C.hawser_record)(unsafe.Pointer(&b.words[read/8]))
		results.set(position, errorOf(record.result))
		read += int(record.bytes)
	}
}
