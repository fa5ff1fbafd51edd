package rafthttp

import (
	"encoding/json"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"go.etcd.io/etcd/pkg/types"
)

// How often the round-trip times are observed.
var roundTripInterval = 5 * time.Second

// The names are those of etcd, so that its dashboards and alert rules work. Hawser has more metrics
// (docs/operating.md).
var (
	activePeers = newGauge("active_peers", "Whether a member is connected.",
		"Local", "Remote")
	disconnectedPeers = newCounter("disconnected_peers_total",
		"Connections to members that were lost.", "Local", "Remote")
	roundTrips = newHistogram("peer_round_trip_time_seconds",
		"Round-trip time to a member.", 0.0001, 16, "To")
	sentFailures = newCounter("peer_sent_failures_total",
		"Messages that could not be sent to a member.", "To")
	receivedFailures = newCounter("peer_received_failures_total",
		"Messages from a member that were dropped.", "From")
	sentBytes = newCounter("peer_sent_bytes_total",
		"Payload of the messages to a member, in bytes.", "To")
	receivedBytes = newCounter("peer_received_bytes_total",
		"Payload of the messages from a member, in bytes.", "From")
	snapshotsSending = newGauge("snapshot_send_inflights_total",
		"Snapshots that are being sent to a member.", "To")
	snapshotsReceiving = newGauge("snapshot_receive_inflights_total",
		"Snapshots from a member that are being stored.", "From")
	snapshotsSent = newCounter("snapshot_send_success",
		"Snapshots that a member has stored.", "To")
	snapshotsNotSent = newCounter("snapshot_send_failures",
		"Snapshots that could not be sent to a member.", "To")
	snapshotSendSeconds = newHistogram("snapshot_send_total_duration_seconds",
		"Time until a member has stored a snapshot.", 0.1, 10, "To")
	snapshotsReceived = newCounter("snapshot_receive_success",
		"Snapshots from a member that were stored.", "From")
	snapshotsNotReceived = newCounter("snapshot_receive_failures",
		"Snapshots from a member that could not be stored.", "From")
	snapshotReceiveSeconds = newHistogram("snapshot_receive_total_duration_seconds",
		"Time to store a snapshot that has arrived.", 0.1, 10, "From")
)

func newGauge(name, help string, labels ...string) *prometheus.GaugeVec {
	metric := prometheus.NewGaugeVec(
		prometheus.GaugeOpts{Namespace: "etcd", Subsystem: "network", Name: name, Help: help}, labels)
	prometheus.MustRegister(metric)
	return metric
}

func newCounter(name, help string, labels ...string) *prometheus.CounterVec {
	metric := prometheus.NewCounterVec(
		prometheus.CounterOpts{Namespace: "etcd", Subsystem: "network", Name: name, Help: help}, labels)
	prometheus.MustRegister(metric)
	return metric
}

// newHistogram makes a histogram with buckets that double from first on.
func newHistogram(name, help string, first float64, buckets int, label string) *prometheus.HistogramVec {
	metric := prometheus.NewHistogramVec(
		prometheus.HistogramOpts{Namespace: "etcd", Subsystem: "network", Name: name, Help: help,
			Buckets: prometheus.ExponentialBuckets(first, 2, buckets)}, []string{label})
	prometheus.MustRegister(metric)
	return metric
}

// observeRoundTrips runs until the transport stops.
func (t *Transport) observeRoundTrips() {
	defer t.running.Done()
	ticker := time.NewTicker(roundTripInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-t.ctx.Done():
			return
		}
		for id, seconds := range roundTripsIn(t.node.Describe()) {
			roundTrips.WithLabelValues(id.String()).Observe(seconds)
		}
	}
}

// roundTripsIn returns the last round-trip time to each connected member, in seconds.
func roundTripsIn(description []byte) map[types.ID]float64 {
	var node struct {
		Streams []struct {
			Node, Link string
			Links      []struct {
				Kind string
				RTT  struct {
					LastUs string `json:"last_us"`
				}
			}
		}
	}
	seconds := make(map[types.ID]float64)
	if json.Unmarshal(description, &node) != nil {
		return seconds
	}
	for _, stream := range node.Streams {
		for _, link := range stream.Links {
			id, _ := strconv.ParseUint(stream.Node, 10, 64)
			us, err := strconv.ParseFloat(link.RTT.LastUs, 64)
			if link.Kind == stream.Link && err == nil {
				seconds[types.ID(id)] = us / 1e6
			}
		}
	}
	return seconds
}
