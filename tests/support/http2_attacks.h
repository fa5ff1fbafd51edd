#ifndef HAWSER_TESTS_SUPPORT_HTTP2_ATTACKS_H_
#define HAWSER_TESTS_SUPPORT_HTTP2_ATTACKS_H_

// Known attacks on HTTP/2 servers, as bytes that a client sends.

#include <cstdint>
#include <functional>
#include <ostream>
#include <string>
#include <vector>

namespace hawser {

// An attack. The client sends `opening`, then `next(0)`, `next(1)`, ... until it is disconnected.
struct Http2Attack {
  const char* name;   // In the format of a test name.
  const char* error;  // A part of the error with which Http2Session rejects the attack.
  bool reads;         // False if the client never reads a response.
  std::string opening;
  std::function<std::string(uint32_t round)> next;
};

// Prints the name of the attack in messages of GoogleTest.
inline void PrintTo(const Http2Attack& attack, std::ostream* out) { *out << attack.name; }

// Returns the attacks that docs/reference/attacks.md lists, except those that only wait.
const std::vector<Http2Attack>& Http2Attacks();

}  // namespace hawser

#endif  // HAWSER_TESTS_SUPPORT_HTTP2_ATTACKS_H_
