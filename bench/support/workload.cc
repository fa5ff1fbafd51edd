#include "bench/support/workload.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "base/read_file.h"

namespace hawser::bench {
namespace {

// The finalizer of MurmurHash3, which turns consecutive numbers into independent ones.
uint64_t Mix(uint64_t number) {
  number = (number ^ (number >> 33)) * 0xff51afd7ed558ccd;
  number = (number ^ (number >> 33)) * 0xc4ceb9fe1a85ec53;
  return number ^ (number >> 33);
}

}  // namespace

std::string ReadRecordsOrExit(const std::string& path, size_t bytes_min) {
  absl::StatusOr<std::string> bytes = ReadWholeFile(path);
  if (!bytes.ok()) {
    std::fprintf(stderr, "--records: %s\n", std::string(bytes.status().message()).c_str());
    std::exit(1);
  }
  if (bytes->size() < bytes_min) bytes->resize(bytes_min, 'x');
  return *std::move(bytes);
}

int EffectiveAckEvery(const Workload& workload) {
  return std::max(1, std::min(workload.ack_every(),
                              workload.depth() / std::max(1, workload.entries_per_message())));
}

std::pair<std::string, std::string> SplitOption(absl::string_view option) {
  return absl::StrSplit(option, absl::MaxSplits('=', 1));
}

bool HasReadyLoop(absl::string_view contestant) { return absl::EndsWith(contestant, "_network"); }

bool MergesRuns(const Workload& workload) {
  return workload.contestant() == "hawser_merged" || workload.contestant() == "tcp_merged" ||
         workload.contestant() == "tcp_merged_network" ||
         (HasReadyLoop(workload.contestant()) && absl::StartsWith(workload.contestant(), "hawser"));
}

bool SharesLoop(const Workload& workload) {
  return workload.contestant() == "hawser_shared" || workload.contestant() == "hawser_rdma_shared";
}

bool AppendsOnMemberThread(const Workload& workload) {
  return workload.rate() > 0 && (workload.overview().loop_appends() || SharesLoop(workload) ||
                                 HasReadyLoop(workload.contestant()));
}

size_t EntrySizes::Random(uint64_t index) const {
  const uint64_t random = Mix(index);
  int octaves = 1;
  while (least_ << octaves <= most_) ++octaves;
  const size_t low = least_ << (random % static_cast<uint64_t>(octaves));
  const size_t high = std::min(2 * low - 1, most_);
  return low + (random >> 32) % (high - low + 1);
}

EntryData::EntryData(const Workload& workload)
    : sizes_(workload),
      // The file has room for the largest entry at each place.
      bytes_(workload.records().empty()
                 ? std::string(sizes_.most(), 'x')
                 : ReadRecordsOrExit(workload.records(), sizes_.most() + 1)) {}

absl::string_view EntryData::Of(uint64_t index) const {
  const size_t places = bytes_.size() - sizes_.most();
  const size_t place = places == 0 ? 0 : Mix(~index) % places;
  return absl::string_view(bytes_).substr(place, sizes_.Of(index));
}

}  // namespace hawser::bench
