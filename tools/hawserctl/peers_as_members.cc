#include "tools/hawserctl/peers_as_members.h"

#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "admin/diagnosis/health.h"

namespace hawser::ctl {
namespace {

std::set<uint64_t> NodeAndPeersOf(const admin::StreamList& list) {
  std::set<uint64_t> nodes = {list.node().node()};
  for (const admin::Stream& stream : list.streams()) {
    if (!stream.provisional()) nodes.insert(stream.node());
  }
  return nodes;
}

}  // namespace

uint64_t NodeWithAllPeers(uint64_t first, const Responses& responses) {
  const admin::StreamList& list = responses.at(first).list;
  if (list.node().leads()) return first;
  for (const auto& [node, response] : responses) {
    if (response.list.node().leads() && NodeAndPeersOf(response.list) != NodeAndPeersOf(list)) {
      return node;
    }
  }
  return first;
}

void CheckForUnknownLeader(const admin::StreamList& list, admin::Cluster* cluster) {
  for (const admin::Member& member : cluster->members()) {
    if (member.report().leads()) return;
  }
  for (const admin::Stream& stream : list.streams()) {
    if (!stream.provisional() || !admin::Responds(stream)) continue;
    const std::string text = absl::StrCat(
        "Node ", list.node().node(), " does not know all members. Add the admin server of node ",
        stream.node(), ", which may lead, to --address.");
    cluster->set_findings(0, text);
    absl::StrAppend(cluster->mutable_summary(), " ", text);
    return cluster->set_healthy(false);
  }
}

}  // namespace hawser::ctl
