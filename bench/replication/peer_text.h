#ifndef HAWSER_BENCH_REPLICATION_PEER_TEXT_H_
#define HAWSER_BENCH_REPLICATION_PEER_TEXT_H_

// Keeps the text of another machine from controlling the terminal on which it is printed.

#include <string>

#include "google/protobuf/message.h"

namespace hawser::bench {

enum class LineBreaks { kReplaced, kKept };

// Parses `bytes` into `message`, and applies CleanText to all of its strings. Returns false if the
// bytes are invalid.
bool ParsePrintable(const std::string& bytes, LineBreaks line_breaks,
                    google::protobuf::Message* message);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_REPLICATION_PEER_TEXT_H_
