package main

import (
	"bufio"
	"encoding/binary"
	"io"
	"strconv"
)

// A record is a request, a response, or a change of the log. It is written as the number of its
// fields, followed by the size and the bytes of each. Both numbers have 32 bits, in little-endian
// order. A field is a word, a decimal number or a message of raftpb.
type record [][]byte

// readRecord returns io.EOF if the input has ended.
func readRecord(input io.Reader) (record, error) {
	var count uint32
	if err := binary.Read(input, binary.LittleEndian, &count); err != nil {
		return nil, err
	}
	fields := make(record, count)
	for i := range fields {
		var size uint32
		if err := binary.Read(input, binary.LittleEndian, &size); err != nil {
			return nil, err
		}
		fields[i] = make([]byte, size)
		if _, err := io.ReadFull(input, fields[i]); err != nil {
			return nil, err
		}
	}
	return fields, nil
}

// writeRecord flushes the output, which keeps any error until then.
func writeRecord(output *bufio.Writer, fields record) error {
	output.Write(binary.LittleEndian.AppendUint32(nil, uint32(len(fields))))
	for _, field := range fields {
		output.Write(binary.LittleEndian.AppendUint32(nil, uint32(len(field))))
		output.Write(field)
	}
	return output.Flush()
}

// messageField encodes a message of raftpb, which cannot fail.
func messageField(message interface{ Marshal() ([]byte, error) }) []byte {
	field, err := message.Marshal()
	if err != nil {
		panic(err)
	}
	return field
}

func numberField(number uint64) []byte {
	return strconv.AppendUint(nil, number, 10)
}

// numberIn panics unless the field is a number, because only a bug in the test can cause that.
func numberIn(field []byte) uint64 {
	number, err := strconv.ParseUint(string(field), 10, 64)
	if err != nil {
		panic(err)
	}
	return number
}
