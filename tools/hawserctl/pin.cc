// The commands pin, release, drain and resume.

#include <cstdio>
#include <string>

#include "absl/strings/str_cat.h"
#include "admin/diagnosis/members.h"
#include "admin/diagnosis/wording.h"
#include "tools/hawserctl/client.h"
#include "tools/hawserctl/command.h"

namespace hawser::ctl {
namespace {

// Sends `request` for the node `argument`. Prints the node and `done` if the call succeeds.
// `needed` is a link without which the request has no effect yet.
template <typename Request, typename Response>
int Send(const ToolFlags& flags, const std::string& argument, Method<Request, Response> method,
         Request request, std::string done, admin::LinkKind needed = admin::LINK_NONE) {
  admin::StreamList list;
  uint64_t node = 0;
  if (const int error = LookUpNode(flags, argument, &list, &node); error != 0) return error;
  request.set_node(node);
  Response response;
  if (const int error = Call(flags, method, request, &response); error != 0) return error;
  const admin::Stream* const stream = admin::StreamTo(list, node);
  if (needed != admin::LINK_NONE && stream != nullptr && !admin::IsLinkUp(*stream, needed)) {
    const std::string& why =
        needed == admin::LINK_RDMA ? stream->rdma_text() : stream->state_text();
    absl::StrAppend(&done, ", which is not up", why.empty() ? "" : ": ", why);
  }
  std::printf(flags.json ? "{}\n" : "node %s %s\n", admin::NameIn(list, node).c_str(),
              done.c_str());
  return kExitOk;
}

// Runs a command whose only argument is a node.
template <typename Request, typename Response>
int Change(const ToolFlags& flags, Arguments arguments, const char* command, const char* done,
           Method<Request, Response> method) {
  if (arguments.size() != 1) return Complain(kExitUsage, absl::StrCat(command, " takes one node"));
  return Send(flags, arguments[0], method, Request(), done);
}

}  // namespace

int RunRelease(const ToolFlags& flags, Arguments arguments) {
  return Change(flags, arguments, "release", "is released", &Stub::ReleaseStream);
}

int RunDrain(const ToolFlags& flags, Arguments arguments) {
  return Change(flags, arguments, "drain", "is being drained", &Stub::DrainStream);
}

int RunResume(const ToolFlags& flags, Arguments arguments) {
  return Change(flags, arguments, "resume", "is resumed", &Stub::ResumeStream);
}

int RunPin(const ToolFlags& flags, Arguments arguments) {
  if (flags.release) return RunRelease(flags, arguments);
  admin::PinStreamRequest request;
  if (arguments.size() == 2) {
    if (arguments[1] == "grpc") request.set_link(admin::LINK_GRPC);
    if (arguments[1] == "rdma") request.set_link(admin::LINK_RDMA);
  }
  if (request.link() == admin::LINK_NONE) {
    return Complain(kExitUsage, "pin takes a node and grpc or rdma");
  }
  return Send(flags, arguments[0], &Stub::PinStream, request,
              absl::StrCat("is pinned to ", arguments[1]), request.link());
}

}  // namespace hawser::ctl
