// Puts writes keys to an etcd cluster, and prints as JSON how many were acknowledged and how long it
// took. Every value that was acknowledged is read again at the end.
//
//	puts -clients 16 -seconds 5 127.0.0.1:2379 ...
//
// tests/adapters/etcd/build_programs.py builds it.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"sort"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/clientv3"
)

type result struct {
	Puts    int     `json:"puts"`
	Failed  int     `json:"failed"`  // Puts with an error, which can have been executed.
	Missing int     `json:"missing"` // Keys with an older value than the last acknowledged one.
	Seconds float64 `json:"seconds"`
	P50us   int64   `json:"p50_us"`
	P99us   int64   `json:"p99_us"`
}

// writer is one client, which overwrites its keys in turn with increasing numbers.
type writer struct {
	client       *clientv3.Client
	name         string
	padding      string
	acknowledged map[string]int
	latencies    []time.Duration
	failed       int
}

const keysOfWriter = 64

func (w *writer) run(until time.Time) {
	for number := 1; time.Now().Before(until); number++ {
		key := fmt.Sprintf("%s/%d", w.name, number%keysOfWriter)
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		began := time.Now()
		_, err := w.client.Put(ctx, key, fmt.Sprintf("%d %s", number, w.padding))
		cancel()
		if err != nil {
			w.failed++
			continue
		}
		w.latencies = append(w.latencies, time.Since(began))
		w.acknowledged[key] = number
	}
}

// missing returns the number of keys that do not have the last acknowledged value or a later one.
func (w *writer) missing() int {
	missing := 0
	for key, number := range w.acknowledged {
		found := 0
		for try := 0; try < 30; try++ {
			ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
			response, err := w.client.Get(ctx, key)
			cancel()
			if err == nil {
				if len(response.Kvs) > 0 {
					fmt.Sscanf(string(response.Kvs[0].Value), "%d", &found)
				}
				break
			}
		}
		if found < number {
			missing++
		}
	}
	return missing
}

func main() {
	clients := flag.Int("clients", 1, "number of clients, each with one put at a time")
	seconds := flag.Float64("seconds", 5, "duration")
	bytes := flag.Int("bytes", 256, "size of a value")
	flag.Parse()
	writers := make([]*writer, *clients)
	for i := range writers {
		client, err := clientv3.New(clientv3.Config{Endpoints: flag.Args(), DialTimeout: 10 * time.Second})
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		writers[i] = &writer{client: client, name: fmt.Sprintf("writer%d", i),
			padding: strings.Repeat("x", *bytes), acknowledged: make(map[string]int)}
	}
	began := time.Now()
	until := began.Add(time.Duration(*seconds * float64(time.Second)))
	var running sync.WaitGroup
	for _, w := range writers {
		running.Add(1)
		go func(w *writer) {
			defer running.Done()
			w.run(until)
		}(w)
	}
	running.Wait()
	var r result
	r.Seconds = time.Since(began).Seconds()
	var latencies []time.Duration
	for _, w := range writers {
		latencies = append(latencies, w.latencies...)
		r.Failed += w.failed
		r.Missing += w.missing()
	}
	r.Puts = len(latencies)
	if r.Puts > 0 {
		sort.Slice(latencies, func(i, j int) bool { return latencies[i] < latencies[j] })
		r.P50us = latencies[len(latencies)/2].Microseconds()
		r.P99us = latencies[len(latencies)*99/100].Microseconds()
	}
	json.NewEncoder(os.Stdout).Encode(r)
}
