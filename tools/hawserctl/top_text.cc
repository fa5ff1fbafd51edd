// The text of the command top.

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "admin/diagnosis/health.h"
#include "admin/diagnosis/members.h"
#include "admin/diagnosis/verdict.h"
#include "admin/diagnosis/wording.h"
#include "base/units_text.h"
#include "tools/hawserctl/stream_text.h"

namespace hawser::ctl {
namespace {

// Returns the duration in microseconds that `share` of the durations between two states did not
// exceed, or 0 if there are none.
int64_t Quantile(const admin::Durations& before, const admin::Durations& after, double share) {
  if (after.count() <= before.count()) return 0;
  const auto counted = static_cast<double>(after.count() - before.count());
  uint64_t seen = 0;
  int old = 0;
  for (const admin::DurationBucket& bucket : after.buckets()) {
    while (old < before.buckets_size() && before.buckets(old).upper_us() < bucket.upper_us()) ++old;
    const bool both =
        old < before.buckets_size() && before.buckets(old).upper_us() == bucket.upper_us();
    seen += bucket.count() - (both ? before.buckets(old).count() : 0);
    if (static_cast<double>(seen) >= share * counted) {
      return std::min(bucket.upper_us(), after.max_us());
    }
  }
  return 0;
}

const admin::Stream& FindStream(const admin::StreamList& list, uint64_t node) {
  for (const admin::Stream& stream : list.streams()) {
    if (stream.node() == node) return stream;
  }
  return admin::Stream::default_instance();
}

// Returns the rate of a counter, or 0 if the counter has started again.
double PerSecond(uint64_t before, uint64_t after, double seconds) {
  return after < before ? 0 : static_cast<double>(after - before) / seconds;
}

admin::StreamSample SampleOf(const admin::Stream& before, const admin::Stream& after,
                             double seconds) {
  const int link = after.link() == admin::LINK_RDMA ? 1 : 0;
  const admin::Link none;
  const admin::Link& old = before.links_size() > link ? before.links(link) : none;
  const admin::Link& now = after.links_size() > link ? after.links(link) : none;
  admin::StreamSample sample;
  sample.set_node(after.node());
  sample.set_link(after.state() == "up" ? after.link() : admin::LINK_NONE);
  sample.set_messages_per_s(PerSecond(before.ledger().acknowledged().messages(),
                                      after.ledger().acknowledged().messages(), seconds));
  sample.set_sent_bytes_per_s(
      PerSecond(before.sent().frame_bytes(), after.sent().frame_bytes(), seconds));
  sample.set_received_bytes_per_s(
      PerSecond(before.received().frame_bytes(), after.received().frame_bytes(), seconds));
  sample.set_append_p50_us(Quantile(old.append_times(), now.append_times(), 0.5));
  sample.set_append_p99_us(Quantile(old.append_times(), now.append_times(), 0.99));
  sample.set_response_p50_us(Quantile(before.response_times(), after.response_times(), 0.5));
  sample.set_response_p99_us(Quantile(before.response_times(), after.response_times(), 0.99));
  sample.set_rtt_p50_us(Quantile(old.rtt(), now.rtt(), 0.5));
  sample.set_messages_lost(after.ledger().lost_total().messages() -
                           before.ledger().lost_total().messages());
  *sample.mutable_behind() = after.behind();
  return sample;
}

void AddGroups(const admin::Node& before, const admin::Node& after, double seconds, int groups_max,
               admin::Sample* sample) {
  std::vector<admin::GroupSample> groups;
  for (const admin::Group& group : after.groups()) {
    admin::Group old;
    for (const admin::Group& each : before.groups()) {
      if (each.group() == group.group()) old = each;
    }
    admin::GroupSample rates;
    rates.set_group(group.group());
    rates.set_messages_per_s(PerSecond(old.messages(), group.messages(), seconds));
    rates.set_bytes_per_s(PerSecond(old.bytes(), group.bytes(), seconds));
    if (rates.messages_per_s() >= 1) groups.push_back(rates);
  }
  std::sort(groups.begin(), groups.end(),
            [](const auto& a, const auto& b) { return a.messages_per_s() > b.messages_per_s(); });
  for (const admin::GroupSample& group : groups) {
    if (sample->groups_size() < groups_max) *sample->add_groups() = group;
  }
}

std::string RateText(double per_second) { return absl::StrCat(static_cast<uint64_t>(per_second)); }

std::string ByteRateText(double per_second) { return BytesText(static_cast<uint64_t>(per_second)); }

std::string TimeText(int64_t us) { return us == 0 ? admin::kNoValue : DurationText(us); }

std::string BehindText(const admin::Behind& behind, bool responds) {
  if (behind.entries() == 0) return behind.unknown() || !responds ? "unknown" : "0";
  return absl::StrCat(behind.entries(), behind.is_lower_limit() ? "+" : "", " (",
                      BytesText(behind.bytes()), ", ", AgeText(behind.age_ms()),
                      behind.group() == 0 ? "" : absl::StrCat(", group ", behind.group()), ")");
}

std::string SlowCell(const admin::Delay& delay) {
  if (!delay.cause().empty()) return delay.cause();
  return delay.response_us() == 0 ? admin::kNoValue : "no";
}

// Returns a table of the followers as their leaders report them, or "" unless another node leads.
std::string FollowersText(const admin::StreamList& list, size_t columns) {
  if (list.node().leads()) return "";
  std::vector<std::string> leaders;
  Rows rows = {{"FOLLOWER", "STATE", "BEHIND", "RESPONSE", "SLOW"}};
  for (const admin::Member& member : list.cluster().members()) {
    const std::string name = FittingName(admin::NameOf(member), columns);
    const std::string& address = member.report().admin_address();
    if (member.report().leads()) {
      leaders.push_back(absl::StrCat("node ", name, address.empty() ? "" : " at ", address));
    }
    if (!member.has_behind()) continue;
    rows.push_back({name, member.state(), BehindText(member.behind(), admin::Responds(member)),
                    TimeText(member.delay().response_us()), SlowCell(member.delay())});
  }
  if (leaders.empty()) return "";
  const std::string title = absl::StrCat(
      "as seen by the leader", leaders.size() == 1 ? ", " : "s, ", absl::StrJoin(leaders, ", "));
  return absl::StrCat("\n", FittingTable({{title}}, columns, {}), Table(rows));
}

}  // namespace

admin::Sample SampleBetween(const admin::StreamList& before, const admin::StreamList& after,
                            double seconds, int groups_max) {
  admin::Sample sample;
  for (const admin::Stream& stream : after.streams()) {
    *sample.add_streams() = SampleOf(FindStream(before, stream.node()), stream, seconds);
  }
  AddGroups(before.node(), after.node(), seconds, groups_max, &sample);
  return sample;
}

std::string TopText(const admin::StreamList& before, const admin::StreamList& after, double seconds,
                    int groups_max, size_t columns) {
  const admin::Sample sample = SampleBetween(before, after, seconds, groups_max);
  Rows rows = {{"NODE", "STATE", "LINK", "ENTRIES/S", "MESSAGES/S", "SENT/S", "RECEIVED/S",
                "APPEND P50", "P99", "RTT P50", "BEHIND", "LOST", "RESPONSE", "SLOW"}};
  for (int i = 0; i < after.streams_size(); ++i) {
    const admin::Stream& stream = after.streams(i);
    const admin::StreamSample& rates = sample.streams(i);
    const bool has_behind = after.node().leads() || admin::HasDistance(stream.behind());
    rows.push_back(
        {FittingName(admin::NameOf(stream), columns), StateName(stream), LinkText(stream.link()),
         RateText(PerSecond(FindStream(before, stream.node()).entries_acknowledged(),
                            stream.entries_acknowledged(), seconds)),
         RateText(rates.messages_per_s()), ByteRateText(rates.sent_bytes_per_s()),
         ByteRateText(rates.received_bytes_per_s()), TimeText(rates.append_p50_us()),
         TimeText(rates.append_p99_us()), TimeText(rates.rtt_p50_us()),
         has_behind ? BehindText(stream.behind(), admin::Responds(stream)) : admin::kNoValue,
         absl::StrCat(stream.ledger().lost_total().messages()), TimeText(rates.response_p50_us()),
         SlowCell(stream.delay())});
  }
  std::string text = absl::StrCat(
      "node ", admin::NameOf(after.node()), " of ", after.node().cluster_id(),
      admin::HasEmulatedRdma(after) ? ", with emulated RDMA" : "", "\n",
      FittingTable(std::move(rows), columns,
                   {"RECEIVED/S", "MESSAGES/S", "SENT/S", "P99", "LOST", "RTT P50", "LINK"}));
  text += FollowersText(after, columns);
  std::vector<std::string> notes = admin::ProblemsOf(after, absl::Now());
  for (std::string& problem : admin::ProblemsElsewhere(after, absl::Now())) {
    notes.push_back(std::move(problem));
  }
  if (!after.node().behind_note().empty()) notes.push_back(after.node().behind_note());
  for (const std::string& note : notes) text += FittingTable({{note}}, columns, {});
  if (sample.groups().empty()) return text;
  Rows groups = {{"GROUP", "MESSAGES/S", "PAYLOAD/S"}};
  for (const admin::GroupSample& group : sample.groups()) {
    groups.push_back({absl::StrCat(group.group()), RateText(group.messages_per_s()),
                      ByteRateText(group.bytes_per_s())});
  }
  return absl::StrCat(text, "\n", Table(groups));
}

}  // namespace hawser::ctl
