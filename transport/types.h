#ifndef HAWSER_TRANSPORT_TYPES_H_
#define HAWSER_TRANSPORT_TYPES_H_

// Basic types of the transport.

#include <cstdint>

namespace hawser {

// Identifies a member of the cluster: a process, not a replica of a group. Never 0. The fields
// `from` and `to` of a message are replica ids, which can be different.
using NodeId = uint64_t;

// Identifies a Raft group. Can be any number; applications with one group use 0.
using GroupId = uint64_t;

// The kind of connection that a link uses.
enum class LinkKind : uint8_t { kNone, kGrpc, kRdma };

const char* LinkKindName(LinkKind kind);

// A number of messages and of their payload bytes (entry data, context and snapshot).
struct Tally {
  uint64_t messages = 0;
  uint64_t bytes = 0;

  void Add(uint64_t message_bytes) {
    ++messages;
    bytes += message_bytes;
  }
  void Subtract(uint64_t message_bytes) {
    --messages;
    bytes -= message_bytes;
  }
  void Add(Tally other) {
    messages += other.messages;
    bytes += other.bytes;
  }
  void Subtract(Tally other) {
    messages -= other.messages;
    bytes -= other.bytes;
  }
};

inline Tally operator+(Tally a, Tally b) { return {a.messages + b.messages, a.bytes + b.bytes}; }
inline bool operator==(Tally a, Tally b) { return a.messages == b.messages && a.bytes == b.bytes; }

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_TYPES_H_
