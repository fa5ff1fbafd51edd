// Server runs one RawNode of etcd-raft for a test in C++ (../raw_node.h).
//
// It reads requests from its standard input, and writes one response for each to its standard
// output. A request is the name of an operation, followed by its arguments. The server ends with
// its input, or with the first error.
package main

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"math"
	"os"
	"runtime"

	"go.etcd.io/raft/v3"
)

func main() {
	runtime.GOMAXPROCS(1) // Further threads would only spin after each request.
	config := raft.Config{
		HeartbeatTick:            1,
		MaxCommittedSizePerReady: math.MaxUint32,
		Logger:                   &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
	}
	path := flag.String("log", "", "the file that has the log")
	flag.Uint64Var(&config.ID, "id", 0, "the id of the replica")
	flag.IntVar(&config.ElectionTick, "election_ticks", 0, "ElectionTick")
	flag.BoolVar(&config.CheckQuorum, "check_quorum", false, "CheckQuorum and PreVote")
	flag.IntVar(&config.MaxInflightMsgs, "window", 0, "MaxInflightMsgs")
	flag.Uint64Var(&config.MaxSizePerMsg, "append_bytes_max", 0, "MaxSizePerMsg")
	flag.Parse()
	config.PreVote = config.CheckQuorum

	replica, err := openReplica(*path, config)
	if err == nil {
		err = serve(replica, bufio.NewReader(os.Stdin), bufio.NewWriter(os.Stdout))
	}
	if err != nil {
		log.Fatalf("replica %d: %v", config.ID, err)
	}
}

func serve(replica *replica, requests io.Reader, responses *bufio.Writer) error {
	for {
		request, err := readRecord(requests)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		response, err := replica.run(string(request[0]), request[1:])
		if err != nil {
			return fmt.Errorf("%s: %w", request[0], err)
		}
		if err := writeRecord(responses, response); err != nil {
			return err
		}
	}
}
