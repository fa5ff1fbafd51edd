#ifndef HAWSER_ADAPTERS_LIBRAFT_SEGMENT_FILES_H_
#define HAWSER_ADAPTERS_LIBRAFT_SEGMENT_FILES_H_

// Finds failures in the directory of raft_uv that raft_uv does not report.

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"

namespace hawser::libraft {

// Returns how many more bytes `directory` can take, or nothing if that is unknown.
std::optional<uint64_t> FreeBytesOf(const std::string& directory);

// True if `directory` can be listed, and has the file of an open segment.
bool HasOpenSegment(const std::string& directory);

// Returns an error unless raft_uv has removed the entries from `index` on. Must be called when the
// first append after the truncation has ended, and before that append is confirmed.
//
// If the entries are still there, removes the open segments. These have only that append, which the
// next start would load behind the old entries, at a wrong index.
absl::Status ConfirmTruncation(const std::string& directory, uint64_t index);

}  // namespace hawser::libraft

#endif  // HAWSER_ADAPTERS_LIBRAFT_SEGMENT_FILES_H_
