// The commands events and metrics.

#include <algorithm>
#include <cstdio>

#include "tools/hawserctl/client.h"
#include "tools/hawserctl/command.h"
#include "tools/hawserctl/stream_text.h"

namespace hawser::ctl {
namespace {

// Removes the events and samples of other peers.
void KeepOnly(uint64_t node, admin::History* history) {
  const auto is_other = [node](const auto& each) { return each.node() != node; };
  auto* const events = history->mutable_events();
  events->erase(std::remove_if(events->begin(), events->end(), is_other), events->end());
  for (admin::Sample& sample : *history->mutable_samples()) {
    auto* const streams = sample.mutable_streams();
    streams->erase(std::remove_if(streams->begin(), streams->end(), is_other), streams->end());
  }
}

}  // namespace

int RunEvents(const ToolFlags& flags, Arguments arguments) {
  if (arguments.size() > 1) return Complain(kExitUsage, "events takes one node, or no arguments");
  admin::History history;
  if (const int error = Call(flags, &Stub::GetHistory, {}, &history); error != 0) return error;
  uint64_t node = 0;
  if (!arguments.empty()) {
    admin::StreamList list;
    if (const int error = Call(flags, &Stub::ListStreams, {}, &list); error != 0) return error;
    const KnownNodes known(list, history);
    if (const int error = FindNode(known, arguments[0], &node); error != 0) return error;
    KeepOnly(node, &history);
  }
  if (node != 0 && history.events().empty()) {
    // Reports an error if the node is not a peer.
    admin::GetStreamRequest request;
    request.set_node(node);
    admin::Stream stream;
    if (const int error = Call(flags, &Stub::GetStream, request, &stream); error != 0) return error;
  }
  if (flags.json) {
    if (const int error = PrintJson(history, /*compact=*/false); error != 0) return error;
  } else {
    std::fputs(EventsText(history, TerminalColumns()).c_str(), stdout);
  }
  return kExitOk;
}

int RunMetrics(const ToolFlags& flags, Arguments arguments) {
  if (!arguments.empty()) return Complain(kExitUsage, "metrics takes no arguments");
  admin::Metrics metrics;
  if (const int error = Call(flags, &Stub::GetMetrics, {}, &metrics); error != 0) return error;
  if (flags.json) {
    if (const int error = PrintJson(metrics, /*compact=*/false); error != 0) return error;
  } else {
    std::fputs(metrics.text().c_str(), stdout);
  }
  return kExitOk;
}

}  // namespace hawser::ctl
