#include "adapters/libraft/segment_files.h"

#include <sys/statvfs.h>

#include <filesystem>
#include <system_error>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"

namespace hawser::libraft {
namespace {

// Returns the last index of the closed segment `name` ("FIRST-LAST"), or 0 for another file.
uint64_t EndOfSegment(absl::string_view name) {
  constexpr size_t kDigits = 16;
  uint64_t first = 0;
  uint64_t last = 0;
  const bool is_closed = name.size() == 2 * kDigits + 1 && name[kDigits] == '-' &&
                         absl::SimpleAtoi(name.substr(0, kDigits), &first) &&
                         absl::SimpleAtoi(name.substr(kDigits + 1), &last);
  return is_closed ? last : 0;
}

}  // namespace

std::optional<uint64_t> FreeBytesOf(const std::string& directory) {
  struct statvfs disk = {};
  if (statvfs(directory.c_str(), &disk) != 0 || disk.f_blocks == 0) return std::nullopt;
  return (disk.f_flag & ST_RDONLY) != 0 ? 0 : uint64_t{disk.f_bavail} * disk.f_frsize;
}

bool HasOpenSegment(const std::string& directory) {
  std::error_code error;
  for (std::filesystem::directory_iterator file(directory, error), end; !error && file != end;
       file.increment(error)) {
    if (absl::StartsWith(file->path().filename().native(), "open-")) return true;
  }
  return false;
}

absl::Status ConfirmTruncation(const std::string& directory, uint64_t index) {
  std::string kept;
  std::vector<std::filesystem::path> open_segments;
  std::error_code error;
  for (std::filesystem::directory_iterator file(directory, error), end; !error && file != end;
       file.increment(error)) {
    const std::string name = file->path().filename();
    if (EndOfSegment(name) >= index) kept = name;
    if (absl::StartsWith(name, "open-")) open_segments.push_back(file->path());
  }
  if (error) return absl::InternalError(absl::StrCat("cannot list the log: ", error.message()));
  if (kept.empty()) return absl::OkStatus();
  const std::string why = absl::StrCat("cannot truncate the segment ", kept, " at entry ", index);
  for (const std::filesystem::path& segment : open_segments) {
    std::filesystem::remove(segment, error);
    if (error) return absl::DataLossError(absl::StrCat(why, ", so the log is damaged"));
  }
  return absl::InternalError(why);
}

}  // namespace hawser::libraft
