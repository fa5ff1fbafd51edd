// This program compares hashicorp/raft over Hawser with hashicorp/raft over its own TCP transport. Each run has
// a new cluster of three processes.
//
//	go run -tags bolt . [-rounds ROUNDS] [-contest NAME]
//
// Without the tag, it leaves out the contests with raft-boltdb.
package main

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"log"
	"math"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"
)

type contest struct {
	name      string
	clients   int // 0 is a snapshot.
	bytes     int // 0 is VerifyLeader instead of an entry.
	requests  int
	roundTrip time.Duration
	onDisk    bool
}

var contests = []contest{
	{"1 client", 1, 128, 4000, 0, false},
	{"16 clients", 16, 128, 24000, 0, false},
	{"64 clients", 64, 128, 64000, 0, false},
	{"1 MiB, 1 client", 1, 1 << 20, 128, 0, false},
	{"1 MiB, 64 clients", 64, 1 << 20, 256, 0, false},
	{"snapshot", 0, 0, 0, 0, false},
	{"VerifyLeader, 1 client", 1, 0, 8000, 0, false},
	{"1 ms, raft-boltdb, 16 clients", 16, 128, 3000, time.Millisecond, true},
	{"10 ms, raft-boltdb, 16 clients", 16, 128, 1000, 10 * time.Millisecond, true},
	{"10 ms, raft-boltdb, 64 clients", 64, 128, 4000, 10 * time.Millisecond, true},
	{"10 ms, raft-boltdb, 512 clients", 512, 128, 12000, 10 * time.Millisecond, true},
	{"10 ms, 1 MiB, 16 clients", 16, 1 << 20, 192, 10 * time.Millisecond, false},
}

// The transports. deepTCP is hashicorp's TCP transport with 128 appends in flight instead of 2.
const (
	overHawser = "hawser"
	overTCP    = "tcp"
	deepTCP    = "deep"
)

var transports = []string{overHawser, overTCP, deepTCP}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// spawn starts this program with arguments, and returns its first line and a function that ends it.
func spawn(arguments ...string) (string, func()) {
	command := exec.Command(must(os.Executable()), arguments...)
	command.Stderr = os.Stderr
	input, output := must(command.StdinPipe()), must(command.StdoutPipe())
	check(command.Start())
	line := must(bufio.NewReader(output).ReadString('\n'))
	return strings.TrimSpace(line), func() {
		check(input.Close())
		check(command.Wait())
	}
}

// median ignores values that are NaN.
func median(values []float64) float64 {
	values = slices.DeleteFunc(slices.Clone(values), math.IsNaN)
	if len(values) == 0 {
		return math.NaN()
	}
	slices.Sort(values)
	return values[len(values)/2]
}

// result is what one run has measured. Its figures are NaN if the leader was lost.
type result struct{ rate, microseconds float64 }

func run(transport string, number int) (r result) {
	line, end := spawn("lead", transport, strconv.Itoa(number))
	end()
	must(fmt.Sscan(line, &r.rate, &r.microseconds))
	return r
}

// compare runs a contest with all transports in turn, and prints a row of the table.
func compare(number, rounds int) {
	rates, times, ratios := map[string][]float64{}, map[string][]float64{}, map[string][]float64{}
	for round := range rounds {
		results := map[string]result{}
		for i := range transports {
			transport := transports[(round+i)%len(transports)]
			results[transport] = run(transport, number)
		}
		for transport, r := range results {
			rates[transport] = append(rates[transport], r.rate)
			times[transport] = append(times[transport], r.microseconds)
			ratios[transport] = append(ratios[transport], r.rate/results[overTCP].rate)
		}
	}
	fmt.Printf("| %s | %.0f | %.0f | %.2f | %.2f | %.0f | %.0f |\n", contests[number].name,
		median(rates[overHawser]), median(rates[overTCP]),
		median(ratios[overHawser]), median(ratios[deepTCP]),
		median(times[overHawser]), median(times[overTCP]))
}

func main() {
	rounds := flag.Int("rounds", 7, "runs of each transport")
	only := flag.String("contest", "", "run only the contests whose names contain this text")
	flag.Parse()
	switch flag.Arg(0) {
	case "lead":
		lead(flag.Arg(1), must(strconv.Atoi(flag.Arg(2))))
	case "follow":
		s := start(flag.Arg(1), contests[must(strconv.Atoi(flag.Arg(2)))])
		defer s.remove()
		fmt.Println(s.address)
		must(io.Copy(io.Discard, os.Stdin))
	case "relay":
		listener := must(net.Listen("tcp", "127.0.0.1:0"))
		go relay(listener, flag.Arg(1), must(time.ParseDuration(flag.Arg(2))))
		fmt.Println(listener.Addr())
		must(io.Copy(io.Discard, os.Stdin))
	default:
		fmt.Println("| contest | per s: Hawser | TCP | ratio | ratio of deep TCP | µs: Hawser | TCP |")
		fmt.Println("|---|--:|--:|--:|--:|--:|--:|")
		for number, c := range contests {
			if strings.Contains(c.name, *only) && (!c.onDisk || openDiskLog != nil) {
				compare(number, *rounds)
			}
		}
	}
}
