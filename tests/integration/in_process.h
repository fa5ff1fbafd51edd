#ifndef HAWSER_TESTS_INTEGRATION_IN_PROCESS_H_
#define HAWSER_TESTS_INTEGRATION_IN_PROCESS_H_

// The recipe of docs/raft_network_features.md for tests without ports, in which one thread runs all
// members. Network is a RaftNetwork or a RaftGroups.

#include <sys/socket.h>

#include <cstdint>
#include <map>
#include <string>

#include "absl/status/status.h"
#include "transport/transport.h"

namespace hawser {

// Creates the transport of the member `id`. Call Start when all networks have a transport.
template <typename Network>
absl::Status CreateInProcess(std::map<uint64_t, Network>& networks, uint64_t id) {
  hawser::Options options;
  options.node_id = id;
  options.cluster_id = "test";
  options.listen_address = hawser::kNoListener;  // The addresses are "app://1" and so on.
  options.loop_mode = hawser::LoopMode::kPoll;   // Only PollOnce moves messages.
  options.peer_silent_ms = 600000;               // A pause of the test ends no connection.
  networks.at(id).SetDialer([&networks, id](const hawser::DialRequest& request) {
    hawser::Transport* const self = networks.at(id).transport();
    hawser::Transport* const peer = networks.at(std::stoull(request.address)).transport();
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) {
      return self->FailDial(request.id, "no socket");
    }
    peer->AddConnection({/*dial=*/0, ends[0], -1, ""}).IgnoreError();
    self->AddConnection({request.id, ends[1], -1, ""}).IgnoreError();
  });
  return networks.at(id).Create(options);
}

// Polls each network. Returns true if all are connected, and no message is on its way.
template <typename Network>
bool Settle(std::map<uint64_t, Network>& networks) {
  bool is_settled = true;
  for (auto& [id, network] : networks) {
    network.transport()->PollOnce();
    for (const hawser::PeerStatus& peer : network.transport()->Describe().peers) {
      is_settled &= peer.state == hawser::PeerState::kUp && peer.handed_over.messages == 0 &&
                    peer.ledger.queued.messages == 0 && peer.ledger.in_flight.messages == 0;
    }
  }
  return is_settled;
}

inline const std::map<uint64_t, std::string>& ThreeAddresses() {
  static const std::map<uint64_t, std::string> kAddresses = {
      {1, "app://1"}, {2, "app://2"}, {3, "app://3"}};
  return kAddresses;
}

}  // namespace hawser

#endif  // HAWSER_TESTS_INTEGRATION_IN_PROCESS_H_
