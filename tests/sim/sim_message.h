#ifndef HAWSER_TESTS_SIM_SIM_MESSAGE_H_
#define HAWSER_TESTS_SIM_SIM_MESSAGE_H_

// Messages of a simulation. Each message contains a number, from which all of its bytes follow.

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "codec/message_view.h"
#include "tests/sim/sim_random.h"
#include "transport/lane.h"
#include "transport/types.h"

namespace hawser {

// The kinds of messages. A scenario contains their frequencies.
enum class SimKind : uint8_t {
  kHeartbeat,
  kHeartbeatWithContext,
  kHeartbeatResponse,
  kVote,
  kAppendResponse,
  kReadIndex,
  kOtherUrgent,
  kLongUrgent,  // A message of an urgent type that is too large for the lane.
  kAppendEmpty,
  kAppendSmall,
  kAppendMedium,
  kAppendLarge,
  kAppendHuge,  // Sent in many frames.
  kProposal,
  kSnapshot,
};
inline constexpr int kSimKindCount = 15;
// The payload of the largest message.
inline constexpr uint64_t kSimMessageBytesMax = 4 * 100000 + 200000;

const char* SimKindName(SimKind kind);

// A message that a process has sent or tried to send: how to create its contents, and its fate.
struct SimMessage {
  uint64_t number = 0;  // Unique and increasing in a simulation.
  SimKind kind = SimKind::kHeartbeat;

  // The sender and the receiver.
  uint32_t process = 0;
  uint32_t account = 0;
  NodeId from_node = 0;
  NodeId to_node = 0;
  GroupId group = 0;

  // The fields of the message.
  MessageType type = MessageType::kApp;
  Lane lane = Lane::kAppend;
  bool reject = false;
  uint64_t term = 0;
  uint64_t log_term = 0;
  uint64_t index = 0;
  uint64_t commit = 0;
  uint32_t entries = 0;
  uint32_t entry_bytes = 0;
  bool equal_entries = true;
  bool has_context = false;
  uint32_t context_bytes = 0;
  uint32_t snapshot_bytes = 0;
  uint64_t payload_bytes = 0;

  // For appends and their responses: the one of the same type that was accepted before, for the
  // same process, node and group.
  SimMessage* previous = nullptr;

  // What has happened to the message.
  int64_t sent_ns = 0;
  bool accepted = false;
  bool delivered = false;
  bool with_hold = false;
  bool released = false;
  bool released_twice = false;
  // The payload of a message with a Hold. Overwritten when the Hold is released.
  std::unique_ptr<char[]> block;
  std::function<void()> on_release;  // Can be empty.
};

// The memory to which the MessageView of a SimMessage refers.
struct SimViewRoom {
  std::vector<EntryView> entries;
  SnapshotView snapshot;
};

// Returns the message as it is sent and must be received. If `own` is true, the payload is in
// `message.block`, otherwise in memory that all messages share.
MessageView ViewOf(const SimMessage& message, bool own, SimViewRoom* room);

// The messages that one delivered message stands for, in order. Several only with merge_runs.
using SimRun = std::vector<SimMessage*>;

// Returns the message as which `run` must be received.
MessageView ViewOf(const SimRun& run, SimViewRoom* room);

// Returns the number that a received message contains.
uint64_t NumberIn(const MessageView& message);

// Creates `message->block` and copies the payload to it.
void FillBlock(SimMessage* message);

// Creates the messages from one sender to one receiver in one group. The term increases from time
// to time. The index usually follows the last append, and sometimes goes back, as after a
// rejection.
class SimStream {
 public:
  // Sets the fields of `message`. REQUIRES: its kind and number are set.
  void Draw(SimRandom* random, SimMessage* message);

 private:
  uint64_t term_ = 5;
  uint64_t log_term_ = 5;
  uint64_t next_index_ = 100;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SIM_SIM_MESSAGE_H_
