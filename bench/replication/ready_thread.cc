#include "bench/replication/ready_thread.h"

#include <malloc.h>

#include <algorithm>
#include <array>
#include <thread>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace hawser::bench {
namespace {

using Stamp = std::array<char, 8>;

Stamp StampOf(uint64_t group, uint64_t index) {
  const uint64_t number = group << 40 ^ index;
  Stamp stamp;
  for (size_t i = 0; i < stamp.size(); ++i) stamp[i] = static_cast<char>(number >> 8 * i);
  return stamp;
}

}  // namespace

ThreadGroups::ThreadGroups(const Setup& setup, int thread, FailFn fail)
    : node_(setup.node()),
      thread_(static_cast<uint64_t>(thread)),
      threads_(static_cast<uint64_t>(ThreadsOf(setup.workload()))),
      fail_(std::move(fail)),
      readies_(ShareOf(setup.workload().groups(), thread, ThreadsOf(setup.workload()))),
      ready_of_(readies_.size()) {}

size_t ThreadGroups::PlaceOf(uint64_t group) const {
  const size_t place = group / threads_;
  if (place >= size() || GroupAt(place) != group) {
    fail_(absl::StrCat("thread ", thread_, " has received a message of group ", group));
  }
  return place;
}

raftpb::Message* ThreadGroups::Add(size_t place, raftpb::MessageType type, uint64_t to,
                                   uint64_t index) {
  size_t& position = ready_of_[place];
  if (position >= used_ || readies_[position].first != GroupAt(place)) {
    position = used_++;
    readies_[position].first = GroupAt(place);
  }
  raftpb::Message* const message = &readies_[position].second.emplace_back();
  message->set_type(type);
  message->set_from(node_);
  message->set_to(to);
  message->set_term(kTerm);
  message->set_index(index);
  return message;
}

void ThreadGroups::Send(ReadyNetwork* network) {
  if (used_ == 0) return;
  const absl::Span<ReadyNetwork::Ready> readies(readies_.data(), std::exchange(used_, 0));
  network->Send(thread(), readies);
  for (auto& [group, messages] : readies) messages.clear();
}

void StampData(uint64_t group, uint64_t index, std::string* data) {
  const Stamp stamp = StampOf(group, index);
  const size_t bytes = std::min(stamp.size(), data->size());
  std::copy_n(stamp.data(), bytes, data->data() + data->size() - bytes);
}

bool IsStampedData(uint64_t group, uint64_t index, absl::string_view data,
                   absl::string_view unstamped) {
  const Stamp stamp = StampOf(group, index);
  const size_t bytes = std::min(stamp.size(), data.size());
  return absl::EndsWith(data, {stamp.data(), bytes}) &&
         (unstamped.empty() || absl::StartsWith(unstamped, data.substr(0, data.size() - bytes)));
}

void RunOnThreads(int threads, const std::function<void(int thread)>& run) {
  std::vector<std::thread> others;
  for (int thread = 1; thread < threads; ++thread) others.emplace_back(run, thread);
  run(0);
  for (std::thread& other : others) other.join();
}

void KeepFreedMemory(const Workload& workload) {
  if (workload.groups() == 1) return;
  mallopt(M_TRIM_THRESHOLD, 256 << 20);
  mallopt(M_MMAP_THRESHOLD, 32 << 20);
  mallopt(M_TOP_PAD, 64 << 20);
}

}  // namespace hawser::bench
