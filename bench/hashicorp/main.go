// This program compares hashicorp/raft over Hawser with hashicorp/raft over its own TCP transport. Each run has
// a new cluster of three processes.
//
//	go run . [-rounds ROUNDS] [-contest NAME]
package main

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"log"
	"math"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
)

type contest struct {
	name                    string
	clients, bytes, entries int // 0 clients is a snapshot.
}

var contests = []contest{
	{"1 client", 1, 128, 4000},
	{"16 clients", 16, 128, 24000},
	{"64 clients", 64, 128, 64000},
	{"1 MiB, 1 client", 1, 1 << 20, 128},
	{"1 MiB, 64 clients", 64, 1 << 20, 256},
	{"snapshot", 0, 0, 0},
}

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

func median(values []float64) float64 {
	if len(values) == 0 {
		return math.NaN()
	}
	slices.Sort(values)
	return values[len(values)/2]
}

// compare runs a contest with both transports in turn, and prints a row of the table.
func compare(number, rounds int) {
	var figures [2][3][]float64 // Rates and times, each of Hawser, of TCP, and their ratios.
	var lost [2]int
	for round := range rounds {
		var lines [2][]string
		for _, which := range []int{round % 2, 1 - round%2} {
			line, end := spawn("lead", []string{"hawser", "tcp"}[which], strconv.Itoa(number))
			end()
			if line == "lost" {
				lost[which]++
				continue
			}
			lines[which] = strings.Fields(line)
			for i, text := range lines[which] {
				figures[i][which] = append(figures[i][which], must(strconv.ParseFloat(text, 64)))
			}
		}
		for i := range min(len(lines[0]), len(lines[1])) {
			ours, other := figures[i][0], figures[i][1]
			figures[i][2] = append(figures[i][2], ours[len(ours)-1]/other[len(other)-1])
		}
	}
	fmt.Printf("| %s |", contests[number].name)
	for _, figure := range figures {
		fmt.Printf(" %.0f | %.0f | %.2f |", median(figure[0]), median(figure[1]), median(figure[2]))
	}
	fmt.Printf(" %d | %d |\n", lost[0], lost[1])
}

func main() {
	rounds := flag.Int("rounds", 7, "runs of each transport")
	only := flag.String("contest", "", "run only the contests whose names contain this text")
	flag.Parse()
	switch flag.Arg(0) {
	case "lead":
		lead(flag.Arg(1), contests[must(strconv.Atoi(flag.Arg(2)))])
	case "follow":
		s := start(flag.Arg(1))
		defer s.remove()
		fmt.Println(s.address)
		must(io.Copy(io.Discard, os.Stdin))
	default:
		fmt.Println("| contest | per s: Hawser | TCP | ratio | µs: Hawser | TCP | ratio | leader lost: Hawser | TCP |")
		fmt.Println("|---|--:|--:|--:|--:|--:|--:|--:|--:|")
		for number, contest := range contests {
			if strings.Contains(contest.name, *only) {
				compare(number, *rounds)
			}
		}
	}
}
