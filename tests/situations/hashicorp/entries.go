package main

// This file has the format of entries for the member programs in Go. It must compile with Go 1.19.
// See docs/internals/situations.md.

import (
	"bytes"
	"encoding/binary"
	"os"
	"runtime"
	"sync/atomic"
)

const (
	mib         = 1 << 20
	numberBytes = 8
	// fillerStarts is the number of places in the pattern at which a filler can begin. It is a prime.
	fillerStarts = 2097143
)

// pattern has random bytes, of which every second 256 KiB compress well. A member that is measured
// gets bytes that repeat.
var pattern = func() []byte {
	pattern := make([]byte, fillerStarts+mib)
	state := uint64(1)
	for i := range pattern {
		state = state*6364136223846793005 + 1
		switch {
		case isMeasured:
			pattern[i] = byte(i % 251)
		case (i>>18)%2 == 0:
			pattern[i] = byte(state >> 56)
		default:
			pattern[i] = byte(state >> 62)
		}
	}
	return pattern
}()

// fillerOf returns the 1 MiB that begin at the byte at of an entry.
func fillerOf(number uint64, at int) []byte {
	if at > mib {
		// Go cannot preempt a loop of copies, so the garbage collector would stop the heartbeats.
		runtime.Gosched()
	}
	return pattern[(number*40503+uint64(at))%fillerStarts:][:mib]
}

func entryOf(number, size uint64) []byte {
	entry := make([]byte, size)
	copy(entry, binary.LittleEndian.AppendUint64(nil, number))
	for at := numberBytes; at < len(entry); at += mib {
		copy(entry[at:], fillerOf(number, at))
	}
	return entry
}

// givenEntries has the entries of the file MEMBER_ENTRIES, in which each follows its size.
var givenEntries = func() (entries [][]byte) {
	path := os.Getenv("MEMBER_ENTRIES")
	if path == "" {
		return nil
	}
	for rest := must(os.ReadFile(path)); len(rest) > 0; {
		end := 4 + binary.LittleEndian.Uint32(rest)
		entries, rest = append(entries, rest[4:end]), rest[end:]
	}
	return entries
}()

// usedEntries counts across requests, so that a load does not repeat the entries of its warm-up.
var usedEntries atomic.Uint64

// entriesOfLoad returns a function that returns the next given entry, or always one of this size.
func entriesOfLoad(size uint64) func() []byte {
	if givenEntries == nil {
		entry := entryOf(1, size)
		return func() []byte { return entry }
	}
	return func() []byte { return givenEntries[(usedEntries.Add(1)-1)%uint64(len(givenEntries))] }
}

// numberOf returns what a history has for an entry: its number, or 0 if its bytes or its size are
// wrong.
func numberOf(entry []byte) uint64 {
	var start [numberBytes]byte
	copy(start[:], entry)
	number, size := binary.LittleEndian.Uint64(start[:]), uint64(len(entry))
	if size < numberBytes {
		return (0x80+size)<<56 | number
	}
	if number>>32 != 0 && number>>32 != size {
		return 0
	}
	for at := numberBytes; at < len(entry); at += mib {
		part := entry[at:]
		if len(part) > mib {
			part = part[:mib]
		}
		if !bytes.HasPrefix(fillerOf(number, at), part) {
			return 0
		}
	}
	return number
}
