// The member program for RaftGroups and RaftNetwork. See docs/internals/situations.md.

#include "tests/situations/member.h"

#include <malloc.h>

#include <algorithm>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include "hawser/transport/transport.h"
#include "tests/situations/raft_network/network.h"
#include "tests/situations/raft_network/shards.h"

#ifndef MEMBER_WITHOUT_ADMIN
#include "hawser/admin/admin_server.h"
#endif

namespace hawser::situations {
namespace {

constexpr int kGroups = 6;
constexpr int kThreads = 3;

int GroupCount() {
  const std::string text = FromEnvironment("MEMBER_GROUPS");
  return text.empty() ? kGroups : std::stoi(text);
}

std::unique_ptr<Network> NetworkFor(const CommandLine& command_line) {
  if (!command_line.over_hawser) Die("this member has no stock transport");
  Options options;
  options.node_id = command_line.id;
  command_line.Configure(&options);
  if (GroupCount() == 1) return std::make_unique<NetworkOfOneGroup>(options);
  return std::make_unique<NetworkOfGroups>(options, kThreads);
}

std::shared_ptr<void> StartAdmin([[maybe_unused]] const CommandLine& command_line,
                                 [[maybe_unused]] Transport* transport) {
#ifdef MEMBER_WITHOUT_ADMIN
  return nullptr;
#else
  admin::AdminOptions options;
  options.listen_address = command_line.admin_address();
  options.change_token_file = FurtherOptions()[kTokenOption];
  return admin::AdminServer::Start(transport, options).value();
#endif
}

std::vector<uint64_t> CountLinks(Transport* transport) {
  std::vector<uint64_t> counts = {0, 0};
  for (const PeerStatus& peer : transport->Describe().peers) {
    if (peer.link == LinkKind::kRdma) ++counts[0];
    if (peer.link == LinkKind::kGrpc) ++counts[1];
  }
  return counts;
}

std::vector<uint64_t> DescribeGroups(Shards* shards) {
  std::vector<uint64_t> numbers;
  for (int group = 0; group < GroupCount(); ++group) {
    const Replica::View view = shards->replica(group).view();
    const size_t members = view.roster.addresses.size() - view.roster.departed.size();
    numbers.insert(numbers.end(),
                   {shards->replica(group).machine().length(), view.is_joint ? 0 : members});
  }
  return numbers;
}

// Responds on this thread if it can, because the disk can hold up that of group 0.
void Handle(const Request& request, Shards* shards, Transport* transport) {
  const std::string& command = request.command();
  Replica& first = shards->replica(0);
  if (command == "status") {
    const Replica::View view = first.view();
    request.Succeed({view.leads, view.term, first.machine().length()});
  } else if (command == "history") {
    request.Succeed(first.machine().history());
  } else if (command == "groups") {
    request.Succeed(DescribeGroups(shards));
  } else if (command == "links") {
    request.Succeed(CountLinks(transport));
  } else if (command == "disk") {
    first.disk_ms = request.number(0);
    request.Succeed();
  } else if (command == "trim") {
    malloc_trim(0);
    request.Succeed({0});
  } else if (command == "write" || command == "length" || command == "snapshot" ||
             command == "add" || command == "remove") {
    first.is_removed() ? request.Fail("the member was removed") : shards->Enqueue(request);
  } else {
    request.Refuse();
  }
}

void Run(const CommandLine& command_line) {
  const std::unique_ptr<Network> network = NetworkFor(command_line);
  Shards shards(command_line, network.get(), GroupCount(), std::min(kThreads, GroupCount()));
  network->Start({command_line.members.begin(), command_line.members.end()});
  std::shared_ptr<void> admin = StartAdmin(command_line, network->transport());
  shards.Start();
  for (std::string line; std::getline(std::cin, line) && !std::cin.eof();) {
    Handle(Request(line), &shards, network->transport());
  }
  shards.replica(0).disk_ms = 0;
  if (PlannedStop::requested()) shards.HandOver();
  shards.Stop();
  admin.reset();
  network->transport()->Resign();
  network->transport()->Stop(absl::Seconds(1));
}

}  // namespace
}  // namespace hawser::situations

// NOLINTNEXTLINE(bugprone-exception-escape): wrong arguments end the program in this way.
int main(int argc, char** argv) {
  std::signal(SIGPIPE, SIG_IGN);
  hawser::situations::PlannedStop::Install();
  hawser::situations::Run({argc, argv});
  return 0;
}
