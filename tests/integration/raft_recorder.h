#ifndef HAWSER_TESTS_INTEGRATION_RAFT_RECORDER_H_
#define HAWSER_TESTS_INTEGRATION_RAFT_RECORDER_H_

// What the tests of RaftNetwork have in common.

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <functional>
#include <mutex>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "tests/integration/tested_link.h"
#include "tests/support/wait_until.h"
#include "transport/transport.h"

namespace hawser::raft_recorder {

inline constexpr uint32_t kMessageBytesMax = 256 << 10;

inline Options OptionsOf(NodeId node) {
  Options options = OnlyTestedLink();
  options.node_id = node;
  options.cluster_id = "test";
  options.message_bytes_max = kMessageBytesMax;
  options.message_entries_max = 100;
  options.peer_silent_ms = 60000;  // The machine can be busy.
  return options;
}

inline PeerStatus PeerOf(Transport* transport, NodeId node) {
  for (const PeerStatus& peer : transport->Describe().peers) {
    if (peer.node == node) return peer;
  }
  return {};
}

template <typename A, typename B>
void Connect(A* a, NodeId id_a, B* b, NodeId id_b) {
  a->SetAddress(id_b, b->transport()->listen_address());
  b->SetAddress(id_a, a->transport()->listen_address());
  ASSERT_TRUE(WaitUntil([&] {
    return PeerOf(a->transport(), id_b).link == TestedLink() &&
           PeerOf(b->transport(), id_a).link == TestedLink() && SendsOnTestedLink(b->transport());
  }));
}

// Returns bytes in which each position is distinct.
inline std::string Numbered(size_t bytes) {
  std::string text;
  while (text.size() < bytes) absl::StrAppend(&text, text.size(), " ");
  return text.substr(0, bytes);
}

struct PlainMessage {
  struct Entry {
    uint8_t type;
    uint64_t term, index;
    std::vector<uint8_t> data;
  };
  struct Metadata {
    struct {
      std::vector<uint64_t> nodes, learners;
    } conf_state;
    uint64_t index, term;
  };

  auto Fields() const {
    const Metadata& metadata = snapshot.metadata;
    return std::tie(type, to, from, term, log_term, index, commit, reject, reject_hint, context,
                    snapshot.data, metadata.index, metadata.term, metadata.conf_state.nodes,
                    metadata.conf_state.learners);
  }

  uint8_t type;
  uint64_t to, from, term, log_term, index, commit;
  bool reject;
  uint64_t reject_hint;
  std::vector<uint8_t> context;
  std::vector<Entry> entries;
  struct {
    std::vector<uint8_t> data;
    Metadata metadata;
  } snapshot;
};

// A network whose Raft only records what it gets.
template <typename Network, typename Message>
struct RecorderOf {
  explicit RecorderOf(Options options, bool has_event_loop = false)
      : network({[this](Message message) { messages.push_back(std::move(message)); },
                 [this](NodeId) { ++reports; },
                 [this](NodeId, bool succeeded) { results.push_back(succeeded); },
                 [this] { ++removals; },
                 has_event_loop ? std::function<void()>([this] { ++wakes; }) : nullptr}) {
    options.log_sink = [this](const LogLine& line) {
      const std::lock_guard<std::mutex> lock(log_mutex);
      log.emplace_back(line.text);
    };
    EXPECT_TRUE(network.Start(options, {}).ok());
  }

  bool DeliverUntil(const std::function<bool()>& done) {
    return WaitUntil([&] {
      network.Deliver(std::chrono::milliseconds(10));
      return done();
    });
  }
  bool AwaitMessages(size_t count) {
    return DeliverUntil([&] { return messages.size() >= count; });
  }

  int LinesWith(absl::string_view text) {
    const std::lock_guard<std::mutex> lock(log_mutex);
    int count = 0;
    for (const std::string& line : log) count += absl::StrContains(line, text) ? 1 : 0;
    return count;
  }

  std::vector<Message> messages;
  std::vector<bool> results;
  int reports = 0;
  int removals = 0;
  std::atomic<int> wakes{0};
  std::mutex log_mutex;
  std::vector<std::string> log;
  Network network;
};

}  // namespace hawser::raft_recorder

#endif  // HAWSER_TESTS_INTEGRATION_RAFT_RECORDER_H_
