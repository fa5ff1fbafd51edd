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
	return n.sendParcels(len(batch), func(i int) parcel { return batch[i].parcel() })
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

// sendParcels sends the count messages that at returns, with as few calls of the library as possible.
func (n *Node) sendParcels(count int, at func(position int) parcel) []error {
	results := batchResults{count: count}
	for begin := 0; begin < count; {
		if err := n.checkMessage(at(begin)); err != nil {
			results.set(begin, err)
			begin++
			continue
		}
		end, bytes := begin+1, at(begin).size()
		for ; end < count && n.fits(at(end)); end++ {
			size := at(end).size()
			if bytes+size > sendBatchBytes {
				break
			}
			bytes += size
		}
		b := newBuffer(bytes)
		for i := begin; i < end; i++ {
			b.addMessage(at(i))
		}
		b.sendRecords(n, begin, &results)
		b.free()
		begin = end
	}
	return results.each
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
