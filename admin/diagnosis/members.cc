#include "admin/diagnosis/members.h"

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace hawser::admin {
namespace {

bool IsPlainName(const std::string& name) {
  const auto is_plain = [](char c) {
    return absl::ascii_isalnum(c) || absl::StrContains("._-:/@", c);
  };
  return !absl::c_all_of(name, absl::ascii_isdigit) && name[0] != '-' &&
         absl::c_all_of(name, is_plain) && !absl::StartsWith(name, "id:");
}

}  // namespace

bool KnowsMembers(const Node& node) {
  return absl::c_any_of(node.members(), [](const ListedMember& each) { return each.votes(); });
}

const ListedMember* FindListed(const Node& node, uint64_t id) {
  const auto found =
      absl::c_find_if(node.members(), [id](const ListedMember& each) { return each.node() == id; });
  return found == node.members().end() ? nullptr : &*found;
}

bool MayVote(const Node& node, uint64_t id) {
  const ListedMember* const member = FindListed(node, id);
  return !KnowsMembers(node) || (member != nullptr && member->votes());
}

bool MayUseStock(const Node& node, uint64_t id) {
  const ListedMember* const member = FindListed(node, id);
  return member != nullptr && (member->stock() == ListedMember::STOCK_REACHED ||
                               member->stock() == ListedMember::STOCK_UNKNOWN);
}

const Member* FindMember(const Cluster& cluster, uint64_t id) {
  const auto found =
      absl::c_find_if(cluster.members(), [id](const Member& each) { return each.node() == id; });
  return found == cluster.members().end() ? nullptr : &*found;
}

const Stream* StreamTo(const StreamList& list, uint64_t peer) {
  const auto found =
      absl::c_find_if(list.streams(), [peer](const Stream& each) { return each.node() == peer; });
  return found == list.streams().end() ? nullptr : &*found;
}

std::string NameOrId(const std::string& name, uint64_t id) {
  return name.empty() ? absl::StrCat(id) : name;
}

std::string NameIn(const StreamList& list, uint64_t id) {
  if (const Stream* const stream = StreamTo(list, id)) return NameOf(*stream);
  const ListedMember* const member = FindListed(list.node(), id);
  return NameOrId(member == nullptr ? "" : member->name(), id);
}

std::string ArgumentFor(const Stream& peer) {
  // A member can have taken over the name of a peer that has left.
  return IsPlainName(peer.name()) && !peer.not_member() ? peer.name() : absl::StrCat(peer.node());
}

std::string ArgumentFor(const Node& node) {
  return IsPlainName(node.name()) ? node.name() : absl::StrCat(node.node());
}

std::string ArgumentIn(const StreamList& list, uint64_t id) {
  const std::string name = NameIn(list, id);
  return IsPlainName(name) ? name : absl::StrCat(id);
}

}  // namespace hawser::admin
