package main

// This file has what the member programs in Go share: the command line and the control protocol.
// It must compile with Go 1.19. See docs/internals/situations.md.

import (
	"bufio"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	adminPortOffset = 100
	// loadKeys is how many keys a request "load" overwrites in a Raft that has keys.
	loadKeys = 1024
	forever  = 1 << 40 // In milliseconds.
)

var errUnsupported = errors.New("unsupported")

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

type commandLine struct {
	transport, id, address, directory, mode string
	members                                 map[string]string // Addresses by id.
}

func parseCommandLine() commandLine {
	words := os.Args[1:]
	if len(words) < 5 {
		log.Fatal("usage: member hawser|own ID ADDRESS DIRECTORY MODE ID=ADDRESS...")
	}
	members := map[string]string{}
	for _, member := range words[5:] {
		id, address, _ := strings.Cut(member, "=")
		members[id] = address
	}
	return commandLine{words[0], words[1], words[2], words[3], words[4], members}
}

var (
	// logKind is "memory" or "disk" if the member is measured. It does not check bytes then.
	logKind    = os.Getenv("MEMBER_LOG")
	isDurable  = logKind == "durable"
	isMeasured = logKind != "" && !isDurable

	// tlsDirectory is empty unless the members use mutual TLS.
	tlsDirectory = os.Getenv("MEMBER_TLS")
)

// fieldsFile is nil unless the driver compares the fields of entries.
var fieldsFile = func() *os.File {
	path := os.Getenv("MEMBER_FIELDS")
	if path == "" {
		return nil
	}
	return must(os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600))
}()

// tlsFile returns the path of the file "ca", "cert" or "key".
func tlsFile(name string) string { return filepath.Join(tlsDirectory, name+".pem") }

// listenAddress differs from the address of the member if that belongs to a proxy.
func (c commandLine) listenAddress() string {
	if address := os.Getenv("MEMBER_LISTEN"); address != "" {
		return address
	}
	return c.address
}

// localAddress returns a loopback address whose port has an offset from that of the Raft.
func (c commandLine) localAddress(offset int) string {
	_, port, err := net.SplitHostPort(c.address)
	check(err)
	return fmt.Sprint("127.0.0.1:", must(strconv.Atoi(port))+offset)
}

// hawserOptions returns the options that all members have.
func (c commandLine) hawserOptions() map[string]string {
	options := map[string]string{
		"allow_insecure_network": "true",
		"admin_address":          c.localAddress(adminPortOffset),
	}
	if mode := os.Getenv("MEMBER_COMPRESSION"); mode != "" {
		options["compression"] = mode
	}
	if mode := os.Getenv("MEMBER_FAST_ELECTION"); mode != "" {
		options["fast_election"] = mode
	}
	for _, pair := range strings.Fields(os.Getenv("MEMBER_OPTIONS")) {
		name, value, _ := strings.Cut(pair, "=")
		options[name] = value
	}
	if tlsDirectory != "" {
		delete(options, "allow_insecure_network")
		options["tls_ca_file"] = tlsFile("ca")
		options["tls_certificate_file"] = tlsFile("cert")
		options["tls_key_file"] = tlsFile("key")
	}
	return options
}

// member executes the requests of the driver. Its methods are called concurrently.
type member interface {
	status() (leads bool, term, applied uint64)
	history() ([]uint64, error)
	write(number uint64, entry []byte) error
	read() (uint64, error)   // Returns the number of the last entry, from the leader's lease.
	length() (uint64, error) // Returns the length of the history, as a linearizable read.
	verify() error
	add(id, address string) error
	move(id, address string) error
	remove(id string) error
	snapshot(ballastMiB uint64) error
	slowDisk(msPerEntry uint64) error
}

// serve responds to requests. It returns false when the input ends, and true at SIGTERM.
func serve(m member) (isPlannedStop bool) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		serveInput(m)
	}()
	select {
	case <-signals:
		return true
	case <-ended:
		return false
	}
}

func serveInput(m member) {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		go func() {
			values, err := execute(m, words[1], words[2:])
			switch err {
			case nil:
				fmt.Println(words[0], "ok", strings.Trim(fmt.Sprint(values), "[]"))
			case errUnsupported:
				fmt.Println(words[0], "unsupported")
			default:
				fmt.Printf("%s error %q\n", words[0], err)
			}
		}()
	}
}

func execute(m member, command string, arguments []string) ([]uint64, error) {
	number := func(position int) uint64 {
		return must(strconv.ParseUint(arguments[position], 10, 64))
	}
	switch command {
	case "status":
		leads, term, applied := m.status()
		if leads {
			return []uint64{1, term, applied}, nil
		}
		return []uint64{0, term, applied}, nil
	case "history":
		return m.history()
	case "write":
		first, size := number(0), number(2)
		_, err := repeat(forever, number(1), number(3), func(i uint64) error {
			return m.write(first+i, entryOf(first+i, size))
		})
		return nil, err
	case "read":
		last, err := m.read()
		return []uint64{last}, err
	case "length":
		length, err := m.length()
		return []uint64{length}, err
	case "load":
		next := entriesOfLoad(number(2))
		return repeat(number(0), number(1), number(3), func(i uint64) error {
			return m.write(i%loadKeys, next())
		})
	case "verify":
		return repeat(number(0), number(1), number(2), func(uint64) error { return m.verify() })
	case "add":
		return nil, m.add(arguments[0], arguments[1])
	case "move":
		return nil, m.move(arguments[0], arguments[1])
	case "remove":
		return nil, m.remove(arguments[0])
	case "snapshot":
		return nil, m.snapshot(number(0))
	case "disk":
		return nil, m.slowDisk(number(0))
	case "reload":
		if reloader, ok := m.(interface{ reload() error }); ok {
			return nil, reloader.reload()
		}
	case "trim":
		if pool, ok := m.(interface{ closeIdleConnections() }); ok {
			pool.closeIdleConnections()
		}
		debug.FreeOSMemory()
		threads, _ := runtime.ThreadCreateProfile(nil)
		return []uint64{uint64(runtime.NumGoroutine()), uint64(threads)}, nil
	}
	return nil, errUnsupported
}

// repeat calls operation with concurrent clients, count times or until the milliseconds have passed.
// It returns the microseconds at which each call has begun and ended, or the first error.
func repeat(milliseconds, count, clients uint64, operation func(uint64) error) ([]uint64, error) {
	start := time.Now()
	now := func() uint64 { return uint64(time.Since(start).Microseconds()) }
	var started atomic.Uint64
	times := make([][]uint64, clients)
	client := func(own *[]uint64) error {
		for begin := now(); begin < milliseconds*1000; {
			i := started.Add(1) - 1
			if i >= count {
				break
			}
			if err := operation(i); err != nil {
				return err
			}
			end := now()
			*own = append(*own, begin, end)
			begin = end
		}
		return nil
	}
	results := make(chan error, clients)
	for i := range times {
		go func(own *[]uint64) { results <- client(own) }(&times[i])
	}
	for range times {
		if err := <-results; err != nil {
			return nil, err
		}
	}
	var all []uint64
	for _, own := range times {
		all = append(all, own...)
	}
	return all, nil
}
