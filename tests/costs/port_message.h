#ifndef HAWSER_TESTS_COSTS_PORT_MESSAGE_H_
#define HAWSER_TESTS_COSTS_PORT_MESSAGE_H_

// What the members with a Ready loop share.

#include <cstdint>
#include <vector>

#include "hawser/transport/transport.h"

namespace lockstep {

// The message of a port of etcd-raft that has plain structs.
struct PortMessage {
  struct Entry {
    int type = 0;
    uint64_t term = 0;
    uint64_t index = 0;
    std::vector<uint8_t> data;
  };
  struct ConfState {
    std::vector<uint64_t> voters;
  };
  struct Metadata {
    ConfState conf_state;
    uint64_t index = 0;
    uint64_t term = 0;
  };
  struct Snapshot {
    std::vector<uint8_t> data;
    Metadata metadata;
  };

  hawser::MessageType type = hawser::MessageType::kApp;
  uint64_t to = 0;
  uint64_t from = 0;
  uint64_t term = 0;
  uint64_t log_term = 0;
  uint64_t index = 0;
  std::vector<Entry> entries;
  uint64_t commit = 0;
  Snapshot snapshot;
  bool reject = false;
  uint64_t reject_hint = 0;
  std::vector<uint8_t> context;
};

inline PortMessage MakePortMessage(hawser::MessageType type, uint64_t from, uint64_t to,
                                   uint64_t index) {
  PortMessage message;
  message.type = type;
  message.to = to;
  message.from = from;
  message.term = 1;
  message.index = index;
  return message;
}

inline int CountGrpcLinks(hawser::Transport* transport) {
  int links = 0;
  for (const hawser::PeerStatus& peer : transport->Describe().peers) {
    if (peer.link == hawser::LinkKind::kGrpc) ++links;
  }
  return links;
}

}  // namespace lockstep

#endif  // HAWSER_TESTS_COSTS_PORT_MESSAGE_H_
