#include "tests/sim/search_schedule.h"

#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace hawser {
namespace {

std::vector<SearchSetup> MakeSetups() {
  const SearchSetup plain = {"plain"};

  SearchSetup tight = {"tight", /*leader=*/2};
  tight.little_credit = tight.floods_new_links = true;

  SearchSetup far = {"far", /*leader=*/1, /*rdma_delay_us=*/100, /*grpc_delay_us=*/1000};
  far.poll_us = 0;
  far.reads_first = LinkKind::kNone;
  far.little_credit = true;

  // gRPC overtakes RDMA.
  SearchSetup pinned = {"pinned", /*leader=*/2, /*rdma_delay_us=*/400, /*grpc_delay_us=*/50};
  pinned.poll_us = 100;
  pinned.pinned = true;

  SearchSetup compressed = {"compressed", /*leader=*/2, /*rdma_delay_us=*/10,
                            /*grpc_delay_us=*/500};
  compressed.poll_us = 200;
  compressed.reads_first = LinkKind::kGrpc;
  compressed.compression = Compression::kStream;

  SearchSetup encrypted = {"encrypted"};
  encrypted.little_credit = encrypted.encrypted = true;

  SearchSetup rdma_only = {"rdma_only"};
  rdma_only.link_policy = LinkPolicy::kRdma;

  // A turn finds frames on both links, and reads the later ones first.
  SearchSetup busy = {"busy"};
  busy.poll_us = 100;
  busy.reads_first = LinkKind::kGrpc;
  busy.little_credit = busy.floods_new_links = busy.busy = true;

  return {plain, tight, far, pinned, compressed, encrypted, rdma_only, busy};
}

std::vector<SearchEvent> MakeEvents() {
  std::vector<SearchEvent> events = {
      {"silent", EventKind::kSilent, 0, 32},     {"reset", EventKind::kReset, 0, 0},
      {"gap", EventKind::kGap, 0, 400},          {"outage", EventKind::kOutage, 0, 400},
      {"long", EventKind::kLongOutage, 0, 4200}, {"dead", EventKind::kDead, 0, 0},
      {"slow", EventKind::kSlow, 0, 30},         {"leases", EventKind::kLeases, 0, 620},
      {"burst", EventKind::kBurst, 0, 0},        {"transfers", EventKind::kTransfers, 0, 0},
      {"hang", EventKind::kLeases, 0, 6020},  // Longer than the timeouts of links and switches.
  };
  const SearchEvent of_each_node[] = {
      {"mute", EventKind::kMute, 0, 32},        {"error", EventKind::kError, 0, 0},
      {"late", EventKind::kLateRdma, 0, 25},    {"lag", EventKind::kLateGrpc, 0, 30},
      {"halfopen", EventKind::kHalfOpen, 0, 0}, {"pin", EventKind::kPin, 0, 0},
      {"renew", EventKind::kRenew, 0, 0},       {"drain", EventKind::kDrain, 0, 0},
      {"remove", EventKind::kRemove, 0, 0},     {"kill", EventKind::kKill, 0, 0},
      {"stop", EventKind::kStop, 0, 0},         {"pause", EventKind::kPause, 0, 30},
      {"eject", EventKind::kEject, 0, 0},       {"quit", EventKind::kQuit, 0, 0},
  };
  for (const SearchEvent& event : of_each_node) {
    for (const NodeId node : {1, 2}) {
      events.push_back({absl::StrCat(event.name, node), event.kind, node, event.delay_ms});
    }
  }
  return events;
}

template <typename Named>
const Named* FindNamed(absl::Span<const Named> all, absl::string_view name) {
  for (const Named& each : all) {
    if (each.name == name) return &each;
  }
  return nullptr;
}

}  // namespace

absl::Span<const SearchSetup> SearchSetups() {
  static const auto* const setups = new std::vector<SearchSetup>(MakeSetups());
  return *setups;
}

absl::Span<const SearchEvent> SearchEvents() {
  static const auto* const events = new std::vector<SearchEvent>(MakeEvents());
  return *events;
}

std::optional<Schedule> Schedule::Parse(absl::string_view text) {
  using Halves = std::pair<absl::string_view, absl::string_view>;
  const Halves halves = absl::StrSplit(text, absl::MaxSplits(':', 1));
  Schedule schedule;
  schedule.setup = FindNamed(SearchSetups(), halves.first);
  if (schedule.setup == nullptr) return std::nullopt;
  for (const absl::string_view part : absl::StrSplit(halves.second, ',', absl::SkipEmpty())) {
    const Halves fields = absl::StrSplit(part, absl::MaxSplits('/', 1));
    Placement placement = {0, FindNamed(SearchEvents(), fields.second)};
    if (placement.event == nullptr || !absl::SimpleAtoi(fields.first, &placement.turn)) {
      return std::nullopt;
    }
    schedule.placements.push_back(placement);
  }
  return schedule;
}

std::string Schedule::Text() const {
  std::string text = setup->name;
  const char* separator = ":";
  for (const Placement& placement : placements) {
    absl::StrAppend(&text, std::exchange(separator, ","), placement.turn, "/",
                    placement.event->name);
  }
  return text;
}

}  // namespace hawser
