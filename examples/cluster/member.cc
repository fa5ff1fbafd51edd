// A member of a cluster of three, which greets the other two and ends when both have greeted it:
//     member 3
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <string>

#include "hawser/transport/transport.h"

namespace {

std::string AddressOf(hawser::NodeId node) { return "127.0.0.1:780" + std::to_string(node); }

class Member final : public hawser::RaftHandler {
 public:
  explicit Member(hawser::NodeId self) : self_(self) {}

  void OnMessage(hawser::NodeId from, hawser::GroupId, const hawser::MessageView& message,
                 hawser::Lease) override {
    std::printf("%d: %s\n", static_cast<int>(from), message.entries[0].data.data());
    ++greeted;
  }

  // Sends an append with one entry, in which a Raft would store a command.
  void OnPeerChange(hawser::NodeId node, bool up, hawser::LinkKind, hawser::CloseReason) override {
    hawser::EntryView entry;
    entry.term = entry.index = 1;
    entry.data = absl::string_view("hello from C++\0", 16);
    hawser::MessageView append;
    append.type = hawser::MessageType::kApp;
    append.from = self_;
    append.to = node;
    append.term = 1;
    append.entries = {&entry, 1};
    if (up) transport->Send(node, /*group=*/0, append);
  }
  void OnUnreachable(hawser::NodeId, const hawser::LossReport&) override {}

  hawser::Transport* transport = nullptr;
  int greeted = 0;

 private:
  const hawser::NodeId self_;
};

}  // namespace

int main(int argc, char** argv) {
  const hawser::NodeId self = argc > 1 ? std::strtoull(argv[1], nullptr, 10) : 3;
  hawser::Options options;
  options.node_id = self;
  options.cluster_id = "example";
  options.listen_address = AddressOf(self);
  options.loop_mode = hawser::LoopMode::kPoll;
  Member member(self);
  auto transport = hawser::Transport::Create(options, &member);
  absl::Status status = transport.status();
  if (status.ok()) member.transport = transport->get();
  for (hawser::NodeId peer = 1; peer <= 3; ++peer) {
    if (status.ok() && peer != self) status = (*transport)->AddPeer(peer, {AddressOf(peer)});
  }
  if (status.ok()) status = (*transport)->Start();
  if (!status.ok()) return std::printf("%s\n", status.ToString().c_str());
  while (member.greeted < 2) (*transport)->Poll(absl::InfiniteFuture());
  (*transport)->Stop(absl::Seconds(5));  // Waits until the others have received the greetings.
}
