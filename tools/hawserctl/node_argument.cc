#include "tools/hawserctl/node_argument.h"

#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "admin/diagnosis/members.h"

namespace hawser::ctl {
namespace {

// An error message lists at most this number of names.
constexpr size_t kNamesListedMax = 9;

// Returns the node id in `text`, or 0 if `text` is not a node id.
uint64_t ParseId(absl::string_view text) {
  uint64_t node;
  return absl::SimpleAtoi(text, &node) ? node : 0;
}

}  // namespace

KnownNodes::KnownNodes(const admin::StreamList& list, const admin::History& history) {
  for (const admin::ListedMember& member : list.node().members()) {
    names_[member.node()] = member.name();
  }
  for (const admin::Stream& stream : list.streams()) AddOther(stream.node(), stream.name());
  for (auto event = history.events().rbegin(); event != history.events().rend(); ++event) {
    if (event->node() != 0) AddOther(event->node(), event->name());
  }
}

void KnownNodes::AddOther(uint64_t node, const std::string& name) {
  const bool taken = absl::c_any_of(names_, [&](const auto& each) { return each.second == name; });
  names_.emplace(node, taken ? "" : name);
}

absl::StatusOr<uint64_t> KnownNodes::Find(const std::string& argument) const {
  if (absl::string_view id = argument; absl::ConsumePrefix(&id, "id:") && ParseId(id) != 0) {
    return ParseId(id);
  }
  const uint64_t id = ParseId(argument);
  std::vector<uint64_t> fitting;
  for (const auto& [node, name] : names_) {
    if (node == id || (!name.empty() && name == argument)) fitting.push_back(node);
  }
  if (fitting.size() == 1) return fitting[0];
  if (fitting.empty()) return id != 0 ? absl::StatusOr<uint64_t>(id) : Unknown(argument);
  const auto append = [this](std::string* out, uint64_t node) {
    absl::StrAppend(out, "id:", node, " (node ", admin::NameOrId(names_.at(node), node), ")");
  };
  return absl::InvalidArgumentError(absl::StrCat("'", argument, "' fits several nodes; write ",
                                                 absl::StrJoin(fitting, " or ", append)));
}

absl::Status KnownNodes::Unknown(const std::string& argument) const {
  std::vector<std::string> names;
  for (const auto& [node, name] : names_) {
    if (!name.empty()) names.push_back(name);
  }
  if (names.size() > kNamesListedMax) {
    names.resize(kNamesListedMax);
    names.emplace_back("...");
  }
  return absl::InvalidArgumentError(
      absl::StrCat("'", argument, "' is not a node id, and ",
                   names.empty() ? "the server knows no names" : "none of the names ",
                   absl::StrJoin(names, ", ")));
}

}  // namespace hawser::ctl
