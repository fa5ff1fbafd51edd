#ifndef HAWSER_TESTS_SUPPORT_RAFT_RS_MESSAGES_H_
#define HAWSER_TESTS_SUPPORT_RAFT_RS_MESSAGES_H_

// Random messages with all fields of raft-rs.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <random>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "codec/message_view.h"

namespace hawser {

// Returns the unknown fields of an entry of raft-rs that has this context.
std::string EntryContextField(absl::string_view context);

// Makes messages from a seed. Most of them continue the last one of their group, as those of a
// healthy cluster do. As in raft-rs, a field that is 0 or empty is absent.
class RaftRsMessages {
 public:
  explicit RaftRsMessages(uint64_t seed) : random_(seed) {}

  // Returns the next message of `group`. It is valid until the next call.
  const MessageView& Next(uint64_t group);

 private:
  struct Log {
    uint64_t term = 1;
    uint64_t index = 0;
    uint64_t commit = 0;
  };

  bool OneIn(uint64_t cases) { return random_() % cases == 0; }
  // Returns a number of any magnitude.
  uint64_t AnyNumber();
  // Returns the distance that an index moves: mostly 0 or small.
  uint64_t Step();
  size_t AnySize();
  absl::string_view Keep(std::string bytes);
  absl::string_view Bytes(size_t size);
  void AddEntries(Log* log);
  void MakeRare();

  std::mt19937_64 random_;
  std::map<uint64_t, Log> logs_;
  MessageView message_;
  std::vector<EntryView> entries_;
  SnapshotView snapshot_;
  std::deque<std::string> bytes_;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SUPPORT_RAFT_RS_MESSAGES_H_
