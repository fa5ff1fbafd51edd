// The commands streams, stream and watch.

#include <algorithm>
#include <cstdio>
#include <map>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "admin/diagnosis/members.h"
#include "admin/diagnosis/wording.h"
#include "tools/hawserctl/client.h"
#include "tools/hawserctl/command.h"
#include "tools/hawserctl/stream_text.h"

namespace hawser::ctl {
namespace {

void Print(const std::string& text) {
  std::fputs(text.c_str(), stdout);
  std::fflush(stdout);
}

// `names` has the names of the peers in earlier updates.
void PrintUpdate(const admin::StreamsUpdate& update, std::map<uint64_t, std::string>* names) {
  const std::string time = absl::FormatTime("%H:%M:%E3S", absl::Now(), absl::UTCTimeZone());
  if (update.skipped() > 0) {
    Print(absl::StrCat(time, "  (", admin::Counted(update.skipped(), "update"), " skipped)\n"));
  }
  for (const admin::Stream& stream : update.streams()) {
    (*names)[stream.node()] = stream.name();
    Print(absl::StrCat(time, "  ", ChangeText(stream), "\n"));
  }
  for (const uint64_t node : update.removed()) {
    Print(absl::StrCat(time, "  node ", admin::NameOrId((*names)[node], node), "  was removed\n"));
    names->erase(node);
  }
}

// Returns the first requested node without a stream, or 0 if there is none.
uint64_t FindMissing(const admin::WatchStreamsRequest& request,
                     const admin::StreamsUpdate& update) {
  for (const uint64_t node : request.nodes()) {
    if (std::none_of(update.streams().begin(), update.streams().end(),
                     [node](const admin::Stream& stream) { return stream.node() == node; })) {
      return node;
    }
  }
  return 0;
}

}  // namespace

int RunStreams(const ToolFlags& flags, Arguments arguments) {
  if (!arguments.empty()) return Complain(kExitUsage, "streams takes no arguments");
  admin::StreamList list;
  if (const int error = Call(flags, &Stub::ListStreams, {}, &list); error != 0) return error;
  if (flags.json) {
    if (const int error = PrintJson(list, /*compact=*/false); error != 0) return error;
  } else {
    Print(flags.wide ? WideStreamsText(list, TerminalColumns())
                     : StreamsText(list, TerminalColumns()));
  }
  return kExitOk;
}

int RunStream(const ToolFlags& flags, Arguments arguments) {
  if (arguments.size() != 1) return Complain(kExitUsage, "stream takes one node");
  admin::StreamList list;
  uint64_t node = 0;
  if (const int error = LookUpNode(flags, arguments[0], &list, &node); error != 0) return error;
  admin::GetStreamRequest request;
  request.set_node(node);
  admin::Stream stream;
  if (const int error = Call(flags, &Stub::GetStream, request, &stream); error != 0) return error;
  if (flags.json) {
    if (const int error = PrintJson(stream, /*compact=*/false); error != 0) return error;
  } else {
    Print(StreamText(stream));
  }
  return kExitOk;
}

int RunWatch(const ToolFlags& flags, Arguments arguments) {
  admin::WatchStreamsRequest request;
  request.set_counters(flags.counters);
  admin::StreamList list;
  for (const std::string& argument : arguments) {
    uint64_t node = 0;
    if (const int error = LookUpNode(flags, argument, &list, &node); error != 0) return error;
    request.add_nodes(node);
  }
  absl::StatusOr<std::unique_ptr<Client>> client = Client::Create(flags);
  if (!client.ok()) return Complain(kExitUsage, client.status().message());
  const std::unique_ptr<grpc::ClientContext> context = (*client)->EndlessContext();
  const auto reader = (**client)->WatchStreams(context.get(), request);
  admin::StreamsUpdate update;
  std::map<uint64_t, std::string> names;
  for (int left = flags.updates; reader->Read(&update);) {
    // The first update has all streams.
    if (const uint64_t missing = update.has_node() ? FindMissing(request, update) : 0;
        missing != 0) {
      return Complain(kExitFailed,
                      absl::StrCat("node ", admin::NameIn(list, missing), " is not a peer"));
    }
    if (flags.json) {
      if (const int error = PrintJson(update, /*compact=*/true); error != 0) return error;
    } else {
      PrintUpdate(update, &names);
    }
    if (flags.updates > 0 && --left == 0) return kExitOk;
  }
  return (*client)->Report(reader->Finish());
}

}  // namespace hawser::ctl
