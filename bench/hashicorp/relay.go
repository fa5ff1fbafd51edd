package main

// A TCP relay that stands for a link with delay. It hides TCP's congestion window from all
// transports.

import (
	"bytes"
	"net"
	"syscall"
	"time"
)

// relay forwards the connections of a listener to target, and delays both directions.
func relay(listener net.Listener, target string, oneWay time.Duration) {
	for {
		near := must(listener.Accept())
		far, err := net.Dial("tcp", target)
		if err != nil {
			near.Close()
			continue
		}
		go forward(near, far, oneWay)
		go forward(far, near, oneWay)
	}
}

// segment is what one Read has returned.
type segment struct {
	data []byte
	due  time.Time
}

func forward(from, to net.Conn, delay time.Duration) {
	segments := make(chan segment, 1024)
	defer close(segments)
	go deliver(segments, to)
	buffer := make([]byte, 256<<10)
	for {
		count, err := from.Read(buffer)
		if err != nil {
			return
		}
		segments <- segment{bytes.Clone(buffer[:count]), time.Now().Add(delay)}
	}
}

func deliver(segments <-chan segment, to net.Conn) {
	defer to.Close()
	for s := range segments {
		// The timers of an idle Go program are up to a millisecond late.
		for left := time.Until(s.due); left > 0; left = time.Until(s.due) {
			duration := syscall.NsecToTimespec(int64(left))
			_ = syscall.Nanosleep(&duration, nil)
		}
		_, _ = to.Write(s.data) // After an error, the other direction closes the connection.
	}
}
