#include "bench/card/commit/case.h"

#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace hawser::card {
namespace {

constexpr std::pair<const char*, LoopKind> kLoops[] = {
    {"thread", LoopKind::kThread}, {"poll", LoopKind::kPoll}, {"busy", LoopKind::kBusy},
    {"level", LoopKind::kLevel},   {"edge", LoopKind::kEdge},
};
constexpr std::pair<const char*, uint32_t Case::*> kNumbers[] = {
    {"followers", &Case::followers},
    {"gap_us", &Case::gap_us},
    {"spin_us", &Case::spin_us},
    {"rdma_spin_us_max", &Case::rdma_spin_us_max},
};
constexpr std::pair<const char*, bool Case::*> kSwitches[] = {
    {"other_thread", &Case::other_thread},
    {"near", &Case::near},
    {"encrypted", &Case::encrypted},
    {"grpc", &Case::grpc},
    {"idle", &Case::idle},
};

bool ParseLoop(absl::string_view text, LoopKind* loop) {
  for (const auto& [name, kind] : kLoops) {
    if (text != name) continue;
    *loop = kind;
    return true;
  }
  return false;
}

// Returns false if the setting is unknown or its value is invalid.
bool Apply(absl::string_view setting, Case* to) {
  for (const auto& [name, member] : kSwitches) {
    if (setting != name) continue;
    to->*member = true;
    return true;
  }
  const std::pair<absl::string_view, absl::string_view> parts =
      absl::StrSplit(setting, absl::MaxSplits('=', 1));
  for (const auto& [name, member] : kNumbers) {
    if (parts.first == name) return absl::SimpleAtoi(parts.second, &(to->*member));
  }
  if (parts.first == "loop") return ParseLoop(parts.second, &to->loop);
  return parts.first == "follower_loop" && ParseLoop(parts.second, &to->follower_loop.emplace());
}

absl::Status Check(const Case& what) {
  if (what.followers == 0 || what.followers > kFollowersMax) {
    return absl::InvalidArgumentError(absl::StrCat("followers must be 1 to ", kFollowersMax));
  }
  if (what.near && (!what.other_thread || what.follower_loop.has_value() || what.idle)) {
    return absl::InvalidArgumentError("near needs other_thread, and no follower_loop or idle");
  }
  if (what.loop == LoopKind::kThread && what.gap_us > 0 && !what.other_thread) {
    return absl::InvalidArgumentError("gap_us needs other_thread, or a loop other than thread");
  }
  if (what.grpc && what.encrypted) {
    return absl::InvalidArgumentError("encrypted applies only to RDMA, not to grpc");
  }
  return what.OptionsOf(1).Validate();
}

}  // namespace

Options Case::OptionsOf(NodeId id) const {
  Options options = OptionsOnCard(id);
  options.spin_us = spin_us;
  options.tuning.rdma_spin_us_max = rdma_spin_us_max;
  if (encrypted) options.rdma_security = RdmaSecurity::kAead;
  if (grpc) options.link_policy = LinkPolicy::kGrpc;
  return options;
}

absl::StatusOr<Case> ParseCase(absl::string_view text) {
  Case parsed;
  for (const absl::string_view setting : absl::StrSplit(text, ',')) {
    if (Apply(setting, &parsed)) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("\"", setting, "\" is not a valid setting; see bench/card/commit/case.h"));
  }
  if (absl::Status status = Check(parsed); !status.ok()) return status;
  return parsed;
}

}  // namespace hawser::card
