package main

import (
	"bytes"
	"errors"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// A replica is a RawNode with its storage.
type replica struct {
	node    *raft.RawNode
	config  raft.Config
	storage *storage
	ready   raft.Ready // The last one that the test has taken.
}

// openReplica returns a replica that replays its log from its snapshot.
func openReplica(path string, config raft.Config) (*replica, error) {
	storage, err := openStorage(path)
	if err != nil {
		return nil, err
	}
	config.Storage = storage
	node, err := raft.NewRawNode(&config)
	if err != nil {
		return nil, err
	}
	return &replica{node: node, config: config, storage: storage}, nil
}

// run performs one operation. The methods of RawNode in ../raw_node.h describe them.
func (r *replica) run(operation string, arguments record) (record, error) {
	switch operation {
	case "bootstrap":
		return nil, r.bootstrap(bytes.Fields(arguments[0]))
	case "initialize":
		return nil, r.initialize(arguments[0], arguments[1])
	case "tick":
		r.node.Tick()
	case "campaign":
		return nil, r.node.Campaign()
	case "transfer_leader":
		r.node.TransferLeader(numberIn(arguments[0]))
	case "step":
		return nil, r.step(arguments[0])
	case "propose":
		return nil, unlessDropped(r.node.Propose(arguments[0]))
	case "propose_change":
		return nil, r.proposeChange(arguments[0])
	case "apply_change":
		return r.applyChange(arguments[0])
	case "report_unreachable":
		r.node.ReportUnreachable(numberIn(arguments[0]))
	case "report_snapshot_finish":
		r.node.ReportSnapshot(numberIn(arguments[0]), raft.SnapshotFinish)
	case "report_snapshot_failure":
		r.node.ReportSnapshot(numberIn(arguments[0]), raft.SnapshotFailure)
	case "status":
		return r.status()
	case "hard_state":
		state := r.node.BasicStatus().HardState
		return record{messageField(&state)}, nil
	case "matched":
		return record{numberField(r.node.Status().Progress[numberIn(arguments[0])].Match)}, nil
	case "take_ready":
		return r.takeReady(), nil
	case "save_ready":
		return nil, r.storage.saveReady(r.ready)
	case "advance":
		r.node.Advance(r.ready)
	case "snapshot":
		snapshot, err := r.storage.Snapshot()
		return record{messageField(&snapshot)}, err
	case "create_snapshot":
		return nil, r.storage.save(record{[]byte(createSnapshot), arguments[0]})
	case "compact":
		return nil, r.storage.save(record{[]byte(compactLog), arguments[0]})
	default:
		return nil, errors.New("unknown operation")
	}
	return nil, nil
}

// unlessDropped returns nil for the errors with which a healthy Raft drops its input.
func unlessDropped(err error) error {
	if errors.Is(err, raft.ErrProposalDropped) || errors.Is(err, raft.ErrStepPeerNotFound) {
		return nil
	}
	return err
}

func (r *replica) bootstrap(voters [][]byte) error {
	var peers []raft.Peer
	for _, voter := range voters {
		peers = append(peers, raft.Peer{ID: numberIn(voter)})
	}
	return r.node.Bootstrap(peers)
}

// initialize stores a snapshot and a HardState, and replaces the RawNode by one that has both.
func (r *replica) initialize(snapshot, state []byte) error {
	err := r.storage.save(record{[]byte(installSnapshot), snapshot, []byte(setHardState), state})
	if err == nil {
		r.node, err = raft.NewRawNode(&r.config)
	}
	return err
}

func (r *replica) step(field []byte) error {
	var message raftpb.Message
	if err := message.Unmarshal(field); err != nil {
		return err
	}
	return unlessDropped(r.node.Step(message))
}

func (r *replica) proposeChange(field []byte) error {
	var change raftpb.ConfChangeV2
	if err := change.Unmarshal(field); err != nil {
		return err
	}
	return unlessDropped(r.node.ProposeConfChange(change))
}

// applyChange takes a committed entry, and returns the new ConfState.
func (r *replica) applyChange(field []byte) (record, error) {
	var entry raftpb.Entry
	if err := entry.Unmarshal(field); err != nil {
		return nil, err
	}
	var change interface {
		raftpb.ConfChangeI
		Unmarshal([]byte) error
	} = &raftpb.ConfChangeV2{}
	if entry.Type == raftpb.EntryConfChange { // Bootstrap writes this older type.
		change = &raftpb.ConfChange{}
	}
	if err := change.Unmarshal(entry.Data); err != nil {
		return nil, err
	}
	return record{messageField(r.node.ApplyConfChange(change))}, nil
}

// status returns the term, the leader, and the index of the last saved entry.
func (r *replica) status() (record, error) {
	status := r.node.BasicStatus()
	last, err := r.storage.LastIndex()
	return record{numberField(status.Term), numberField(status.Lead), numberField(last)}, err
}

// takeReady returns nothing if there is no Ready. Otherwise, it returns the snapshot, the number of
// messages, the messages, and the committed entries.
func (r *replica) takeReady() record {
	if !r.node.HasReady() {
		return nil
	}
	r.ready = r.node.Ready()
	fields := record{messageField(&r.ready.Snapshot), numberField(uint64(len(r.ready.Messages)))}
	for i := range r.ready.Messages {
		fields = append(fields, messageField(&r.ready.Messages[i]))
	}
	for i := range r.ready.CommittedEntries {
		fields = append(fields, messageField(&r.ready.CommittedEntries[i]))
	}
	return fields
}
