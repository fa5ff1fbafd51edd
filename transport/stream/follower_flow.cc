#include "transport/stream/follower_flow.h"

#include <algorithm>

namespace hawser {

EntryRange FollowerFlow::NewEntries(const MessageView& append) const {
  const size_t count = append.entries.size();
  if (append.index >= missing_) return {0, 0};
  // A repeated probe keeps its index, because the Raft ignores the rejection of any other one.
  if (append.index == probe_) return {0, 0};
  if (probe_ != kNone || append.index >= end_) return {0, count};
  return {static_cast<size_t>(std::min<uint64_t>(end_ - append.index, count)), count};
}

EntryRange FollowerFlow::OnUnusualAppend(const MessageView& append, const CodecLimits& limits) {
  if (append.term != term_) *this = FollowerFlow(append.term, 0);
  EntryRange range = NewEntries(append);
  if (range.begin == range.end) return range;
  // The Raft has gone back, and waits for one response. Further parts could be rejected too, and
  // etcd's server sends only the last of several rejections.
  if (missing_ != kNone) range.end = EndOfPart(append, range, limits);
  missing_ = kNone;
  if (end_ == 0 || append.index + range.begin != end_) {
    probe_ = append.index;
    probe_end_ = append.index + EndOfPart(append, range, limits);
  }
  end_ = append.index + range.end;
  return range;
}

void FollowerFlow::OnRefused(const MessageView& part) {
  if (part.entries.empty() || part.term != term_ || part.index >= missing_) return;
  missing_ = part.index + 1;
  end_ = part.index;
  if (probe_ != part.index) return;
  probe_ = kNone;
  end_ = 0;
}

void FollowerFlow::OnResponse(const MessageView& response) {
  if (response.term != term_) return;
  const uint64_t index = response.index;
  if (probe_ != kNone) {
    // Responses to the appends before the probe say nothing about it.
    if (response.reject ? index != probe_ : index < probe_) return;
    // A follower discards a probe that begins below its commit index, and responds with that index.
    if (index > probe_ && index < probe_end_) end_ = index;
    probe_ = kNone;
  }
  if (response.reject) {
    end_ = 0;
    missing_ = std::min(missing_, index);
  } else {
    end_ = std::max(end_, index);
    // If the follower has the entries from elsewhere, such as a snapshot, the Raft never goes back.
    if (index >= missing_) missing_ = kNone;
  }
}

size_t EndOfPart(const MessageView& append, EntryRange range, const CodecLimits& limits) {
  std::vector<absl::string_view> responses;
  while (range.end - range.begin > 1 && !limits.Allow(PartOf(append, range, &responses))) {
    range.end -= (range.end - range.begin) / 2;
  }
  return range.end;
}

MessageView PartOf(const MessageView& append, EntryRange range,
                   std::vector<absl::string_view>* responses) {
  MessageView part = append;
  const size_t count = range.end - range.begin;
  if (count == append.entries.size()) return part;
  part.entries = append.entries.subspan(range.begin, count);
  if (range.begin > 0) {
    part.index += range.begin;
    part.log_term = append.entries[range.begin - 1].term;
  }
  // etcd-raft commits only up to the end of an append, but a port might trust the commit index.
  part.commit = std::min(part.commit, part.index + count);
  if (append.responses.size() == 1 + append.entries.size()) {
    const auto first = append.responses.begin() + range.begin;
    responses->assign(first, first + 1 + count);
    responses->front() = append.responses.front();
    part.responses = *responses;
  }
  return part;
}

}  // namespace hawser
