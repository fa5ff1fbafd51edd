#include "admin/diagnosis/history_recorder.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "admin/diagnosis/events.h"
#include "admin/server/stream_proto.h"
#include "transport/time_histogram.h"

namespace hawser::admin {
namespace {

constexpr int64_t kSameEventMs = 60000;
constexpr int kSampleGroupsMax = 8;

// Returns true if the event counts something, and false if it changes the state of a stream.
bool IsCount(const Event& event) {
  return event.what() == "messages lost" || event.what() == "sends refused" ||
         event.what() == "connections refused";
}

// Returns the rate of a counter, or 0 if the counter has started again.
double PerSecond(uint64_t before, uint64_t after, double seconds) {
  return after < before ? 0 : static_cast<double>(after - before) / seconds;
}

StreamSample SampleOf(const PeerStatus& before, const PeerStatus& after, double seconds) {
  StreamSample sample;
  sample.set_node(after.node);
  sample.set_link(after.state == PeerState::kUp ? ProtoKind(after.link) : LINK_NONE);
  sample.set_messages_per_s(
      PerSecond(before.ledger.acknowledged.messages, after.ledger.acknowledged.messages, seconds));
  sample.set_sent_bytes_per_s(PerSecond(before.frame_bytes_sent, after.frame_bytes_sent, seconds));
  sample.set_received_bytes_per_s(
      PerSecond(before.frame_bytes_received, after.frame_bytes_received, seconds));
  TimeHistogram appends;
  TimeHistogram round_trips;
  for (int i = 0; i < kLinkStatusCount; ++i) {
    appends.Merge(after.links[i].append_times.Since(before.links[i].append_times));
    round_trips.Merge(after.links[i].rtt.Since(before.links[i].rtt));
  }
  sample.set_append_p50_us(appends.QuantileUs(0.5));
  sample.set_append_p99_us(appends.QuantileUs(0.99));
  sample.set_rtt_p50_us(round_trips.QuantileUs(0.5));
  const TimeHistogram responses = after.response_times.Since(before.response_times);
  sample.set_response_p50_us(responses.QuantileUs(0.5));
  sample.set_response_p99_us(responses.QuantileUs(0.99));
  sample.set_messages_lost(after.ledger.lost_total().messages -
                           before.ledger.lost_total().messages);
  return sample;
}

void AddGroups(const TransportStatus& before, const TransportStatus& after, double seconds,
               Sample* sample) {
  std::vector<GroupSample> groups;
  for (const GroupStatus& group : after.busiest_groups) {
    GroupStatus old;
    for (const GroupStatus& each : before.busiest_groups) {
      if (each.group == group.group) old = each;
    }
    GroupSample one;
    one.set_group(group.group);
    one.set_messages_per_s(PerSecond(old.messages, group.messages, seconds));
    one.set_bytes_per_s(PerSecond(old.bytes, group.bytes, seconds));
    if (one.messages_per_s() > 0) groups.push_back(one);
  }
  std::sort(groups.begin(), groups.end(), [](const GroupSample& a, const GroupSample& b) {
    return a.messages_per_s() > b.messages_per_s();
  });
  if (groups.size() > kSampleGroupsMax) groups.resize(kSampleGroupsMax);
  for (const GroupSample& group : groups) *sample->add_groups() = group;
}

Sample MakeSample(const TransportStatus& before, const TransportStatus& after,
                  const StreamList& list, int64_t before_ms, int64_t now_ms) {
  const double seconds = static_cast<double>(now_ms - before_ms) / 1000;
  Sample sample;
  sample.set_time_ms(now_ms);
  for (size_t i = 0; i < after.peers.size(); ++i) {
    const PeerStatus& peer = after.peers[i];
    StreamSample* const stream = sample.add_streams();
    *stream = SampleOf(Earlier(before, peer), peer, seconds);
    *stream->mutable_behind() = list.streams(static_cast<int>(i)).behind();
  }
  AddGroups(before, after, seconds, &sample);
  return sample;
}

}  // namespace

void HistoryRecorder::Add(const TransportStatus& status, const StreamList& list, int64_t now_ms) {
  AddEvents(status, list, now_ms);
  NameEvents(list);
  if (sampled_ms_ != 0 && now_ms < sampled_ms_ + kSampleMs) return;
  if (sampled_ms_ != 0) {
    AddSample(MakeSample(sampled_, status, list, sampled_ms_, now_ms));
  }
  sampled_ = status;
  sampled_ms_ = now_ms;
}

void HistoryRecorder::AddSample(Sample sample) {
  MutexLock lock(&mu_);
  samples_.push_back(std::move(sample));
  if (samples_.size() > kSamplesMax) samples_.pop_front();
}

void HistoryRecorder::AddEvents(const TransportStatus& status, const StreamList& list,
                                int64_t now_ms) {
  std::vector<Event> events = FindEvents(last_, status, now_ms);
  AddNewLeaders(list, now_ms, &terms_, &events);
  last_ = status;
  MutexLock lock(&mu_);
  for (Event& event : events) {
    if (Event* const same = FindSame(event); same != nullptr) {
      same->set_count(same->count() + event.count());
      same->set_last_ms(event.last_ms());
      continue;
    }
    events_.push_back(std::move(event));
    if (events_.size() > kEventsMax) events_.pop_front();
  }
}

void HistoryRecorder::NameEvents(const StreamList& list) {
  std::map<uint64_t, std::string> names;
  for (const Stream& stream : list.streams()) {
    if (!stream.name().empty()) names[stream.node()] = stream.name();
  }
  // The event of a removal needs the name from the list before.
  std::map<uint64_t, std::string> known = names;
  known.merge(names_);
  names_ = std::move(names);
  if (known.empty()) return;
  MutexLock lock(&mu_);
  for (Event& event : events_) {
    const auto found = known.find(event.node());
    if (found != known.end()) event.set_name(found->second);
  }
}

Event* HistoryRecorder::FindSame(const Event& event) {
  for (auto each = events_.rbegin(); each != events_.rend(); ++each) {
    if (event.time_ms() - each->time_ms() >= kSameEventMs) return nullptr;
    if (each->node() != event.node()) continue;
    if (each->what() == event.what() && each->why() == event.why()) return &*each;
    if (!IsCount(*each)) return nullptr;
  }
  return nullptr;
}

History HistoryRecorder::Get() const {
  History history;
  MutexLock lock(&mu_);
  for (const Sample& sample : samples_) *history.add_samples() = sample;
  for (const Event& event : events_) *history.add_events() = event;
  return history;
}

}  // namespace hawser::admin
