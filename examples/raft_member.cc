// One of three members of a Raft over hawser::RaftNetwork, with TLS, RDMA and the admin server.
// Member 1 proposes an entry at each tick, and all members print what they commit.
//
//   g++ -std=c++17 raft_member.cc $(pkg-config --cflags --libs hawser-raft-network hawser-admin)
//   sh make_certificates.sh
//   for id in 1 2 3; do hawser-card run card ./a.out $id > $id.log 2>&1 & done
//   hawserctl --address=127.0.0.1:7101 streams
//
// toy_raft.h stands in for your port of etcd-raft. docs/raft_network.md is the guide.

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <map>
#include <string>
#include <utility>

#include "hawser/adapters/raft_network/raft_network.h"
#include "hawser/admin/admin_server.h"
#include "toy_raft.h"

using Clock = std::chrono::steady_clock;
using Addresses = std::map<uint64_t, std::string>;

constexpr std::chrono::milliseconds kTick(100);

hawser::Options OptionsOf(uint64_t id, const Addresses& addresses) {
  hawser::Options options;
  options.node_id = id;
  options.cluster_id = "log";  // The certificates name the cluster and the node.
  options.listen_address = addresses.at(id);
  options.rdma_listen_address = "0.0.0.0:0";  // All RDMA cards. Omit this line if there is none.
  options.tls_certificate_file = "node" + std::to_string(id) + ".crt";
  options.tls_key_file = "node" + std::to_string(id) + ".key";
  options.tls_ca_file = "ca.crt";
  return options;
}

hawser::admin::AdminOptions AdminOptionsOf(uint64_t id) {
  hawser::admin::AdminOptions admin;
  admin.listen_address = "127.0.0.1:" + std::to_string(7100 + id);  // For hawserctl.
  admin.http_address = "127.0.0.1:" + std::to_string(7200 + id);    // For browsers.
  return admin;
}

void Check(const absl::Status& status) {
  if (status.ok()) return;
  std::cerr << status.message() << "\n";
  std::_Exit(1);
}

// Ticks the Raft if a tick is due. Returns the time of the next one.
Clock::time_point TickIfDue(toy::RawNode& node, uint64_t id, Clock::time_point tick) {
  if (Clock::now() < tick) return tick;
  node.Tick();
  if (id == toy::RawNode::kLeader) node.Propose(toy::EntryNormal, "command");
  return Clock::now() + kTick;
}

void Apply(const toy::Entry& entry) { std::cout << "committed " << entry.index << std::endl; }

// Returns when this member has been removed.
void RunMember(uint64_t id, const Addresses& addresses) {
  toy::RawNode node(id, {{1, 2, 3}});
  bool running = true;
  hawser::RaftNetwork<toy::Message> network({
      [&](const toy::Message& message) { node.Step(message); },
      [&](uint64_t peer) { node.ReportUnreachable(peer); },
      [&](uint64_t peer, bool succeeded) { node.ReportSnapshot(peer, succeeded); },
      [&] { running = false; },  // This member was removed.
  });
  Check(network.Start(OptionsOf(id, addresses), addresses));
  const auto admin = hawser::admin::AdminServer::Start(network.transport(), AdminOptionsOf(id));
  Check(admin.status());
  network.SetMembers(node.conf_state(), /*index=*/0);
  Clock::time_point tick = Clock::now();
  while (running) {
    network.Deliver(tick - Clock::now());  // Waits for messages, and calls the functions above.
    tick = TickIfDue(node, id, tick);
    toy::Ready ready = node.TakeReady();
    // A real Raft stores the Ready's entries, state and snapshot here.
    network.Send(std::move(ready.messages));
    for (const toy::Entry& entry : ready.committed_entries) Apply(entry);
  }
}

int main(int argc, char** argv) {
  const Addresses addresses = {{1, "127.0.0.1:7001"}, {2, "127.0.0.1:7002"}, {3, "127.0.0.1:7003"}};
  const uint64_t id = argc == 2 ? std::strtoull(argv[1], nullptr, 10) : 0;
  if (addresses.count(id) == 0) Check(absl::InvalidArgumentError("pass the id 1, 2 or 3"));
  RunMember(id, addresses);
}
