#include "transport/link/path_table.h"

#include <algorithm>
#include <array>
#include <utility>

#include "transport/link/address.h"

namespace hawser {
namespace {

// Returns the host in "host:port" or "[host]:port".
std::string HostIn(const std::string& address) {
  std::string host = address.substr(0, address.rfind(':'));
  const bool brackets = host.size() > 2 && host.front() == '[' && host.back() == ']';
  return brackets ? host.substr(1, host.size() - 2) : host;
}

// Returns how many bits at the start of the two IP addresses are equal.
int CommonPrefixBits(const std::string& a, const std::string& b) {
  std::array<uint8_t, 16> bytes_a;
  std::array<uint8_t, 16> bytes_b;
  if (!ParseIp(a, &bytes_a) || !ParseIp(b, &bytes_b)) return 0;
  for (int bit = 0; bit < 128; ++bit) {
    if (((bytes_a[bit / 8] ^ bytes_b[bit / 8]) >> (7 - bit % 8) & 1) != 0) return bit;
  }
  return 128;
}

}  // namespace

void PathTable::Update(const std::vector<std::string>& own,
                       const std::vector<std::string>& remote) {
  own_ = own;
  remote_ = remote;
  std::vector<std::pair<int, Entry>> ranked;
  for (const std::string& local_address : own) {
    const std::string local = HostIn(local_address);
    for (const std::string& remote_address : remote) {
      const std::string host = HostIn(remote_address);
      if (IsV6(local) != IsV6(host)) continue;
      Entry entry;
      int rank = CommonPrefixBits(local, host);
      for (size_t i = 0; i < entries_.size(); ++i) {
        const Entry& old = entries_[i];
        if (old.path.local != local || HostIn(old.path.remote) != host) continue;
        entry = old;
        entry.current = old.current && old.path.remote == remote_address;
        // Known paths come first and keep their order.
        rank = 1000 - static_cast<int>(i);
      }
      entry.path = {local, remote_address};
      ranked.emplace_back(rank, std::move(entry));
    }
  }
  std::stable_sort(ranked.begin(), ranked.end(),
                   [](const auto& a, const auto& b) { return a.first > b.first; });
  if (ranked.size() > kPathsMax) ranked.resize(kPathsMax);
  entries_.clear();
  for (auto& [rank, entry] : ranked) entries_.push_back(std::move(entry));
}

LinkReason PathTable::obstacle() const {
  if (own_.empty()) return LinkReason::kNoRdmaHere;
  return remote_.empty() ? LinkReason::kNoRdmaThere : LinkReason::kNoLink;
}

std::ptrdiff_t PathTable::FailedNeighbors(const LinkPath& path) const {
  return std::count_if(entries_.begin(), entries_.end(), [&path](const Entry& other) {
    return other.failed && (other.path.local == path.local || other.path.remote == path.remote);
  });
}

const LinkPath* PathTable::Next() {
  if (entries_.empty()) return nullptr;
  const bool none_left = std::all_of(entries_.begin(), entries_.end(),
                                     [](const Entry& entry) { return entry.failed; });
  if (none_left) {
    for (Entry& entry : entries_) entry.failed = false;
  }
  Entry* best = nullptr;
  for (Entry& entry : entries_) {
    entry.current = false;
    if (entry.failed) continue;
    const bool better =
        best == nullptr || FailedNeighbors(entry.path) < FailedNeighbors(best->path);
    if (better) best = &entry;
  }
  best->current = true;
  return &best->path;
}

void PathTable::OnUsed() {
  const auto current = Current();
  if (current == entries_.end()) return;
  std::rotate(entries_.begin(), current, current + 1);
  for (Entry& entry : entries_) entry.failed = false;
  entries_[0].failure.clear();
}

void PathTable::OnFailed(absl::string_view text, int64_t now_ns) {
  const auto current = Current();
  if (current == entries_.end()) return;
  current->failed = true;
  current->failure.assign(text.data(), text.size());
  current->failed_ns = now_ns;
}

void PathTable::OnAllFailed() {
  for (Entry& entry : entries_) entry.failed = true;
}

bool PathTable::CanFailOver() const {
  return std::any_of(entries_.begin(), entries_.end(),
                     [](const Entry& entry) { return entry.current && entry.failed; }) &&
         std::any_of(entries_.begin(), entries_.end(),
                     [](const Entry& entry) { return !entry.failed; });
}

}  // namespace hawser
