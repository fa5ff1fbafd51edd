#include "tests/transport/link/rdma/rdma_pair.h"

#include <cstring>
#include <utility>

#include "base/check.h"

namespace hawser {

void RdmaHost::Open() {
  poller = std::make_unique<FakePoller>(nic);
  auto made = RdmaProvider::Create(options, nic, poller.get());
  HAWSER_CHECK(made.ok());
  provider = *std::move(made);
  links = std::make_unique<LinkPoller>(poller.get(), std::vector<LinkProvider*>{provider.get()});
  links->Start(this);
}

void RdmaHost::SendUnflushed(absl::string_view frame) {
  FrameBuffer buffer = user.link->Allocate(frame.size());
  std::memcpy(buffer.data, frame.data(), frame.size());
  user.link->Send(buffer, frame.size());
}

void RdmaHost::Send(absl::string_view frame) {
  SendUnflushed(frame);
  user.link->Flush();
}

RdmaPair::RdmaPair(const FakeFabricOptions& fabric_options) : fabric(fabric_options) {
  const char* const addresses[] = {"10.0.0.1", "10.0.0.2"};
  RdmaHost* const hosts[] = {&a, &b};
  for (int i = 0; i < 2; ++i) {
    hosts[i]->nic = fabric.AddNic({addresses[i]});
    hosts[i]->options.node_id = static_cast<NodeId>(i) + 1;
    hosts[i]->options.cluster_id = "test";
    hosts[i]->options.listen_address = std::string(addresses[i]) + ":7000";
    hosts[i]->options.allow_insecure_network = true;
    hosts[i]->options.tuning.rdma_spin_us_max = 0;
  }
  parties = {1, 11, 2, 22};
}

RdmaPair::~RdmaPair() {
  a.user.ReleaseBuffers();
  b.user.ReleaseBuffers();
}

void RdmaPair::Open() {
  a.Open();
  b.Open();
  RunUntil([this] { return a.Listens() && b.Listens(); }, 100);
}

bool RdmaPair::Dial() {
  auto asked = a.provider->Ask(path(), /*epoch=*/3);
  if (!asked.ok()) return false;
  request = *asked;
  std::string text;
  if (b.provider->Issue(parties, request, &ticket, &text) != CloseReason::kNone) return false;
  a.user.link = a.provider->Redeem(parties, request, ticket, &a.user);
  return a.user.link != nullptr;
}

bool RdmaPair::Connect() {
  return Dial() && RunUntil([this] { return a.user.up && b.user.up; });
}

void RdmaPair::Poll() {
  for (RdmaHost* host : {&a, &b}) {
    if (host->provider != nullptr) host->Poll(0);
  }
}

bool RdmaPair::RunUntil(const std::function<bool()>& done, int64_t for_ms) {
  const int64_t until_ns = fabric.now_ns() + for_ms * 1000000;
  while (true) {
    Poll();
    if (done()) return true;
    if (fabric.now_ns() >= until_ns) return false;
    // The providers may wait for timeouts, so the time advances even without events.
    const int64_t step_ns = fabric.now_ns() + 1000000;
    fabric.AdvanceTo(
        std::min({step_ns, until_ns, std::max(fabric.NextEventNs(), fabric.now_ns())}));
  }
}

void RdmaPair::RunFor(int64_t us) {
  const int64_t until_ns = fabric.now_ns() + us * 1000;
  RunUntil([&] { return fabric.now_ns() >= until_ns; }, us / 1000 + 1);
}

bool RdmaPair::NothingLeft() {
  a.user.ReleaseBuffers();
  b.user.ReleaseBuffers();
  a.provider.reset();
  b.provider.reset();
  // Providers do not wait for calls that take seconds.
  fabric.RunFor(10000 * int64_t{1000000});
  return a.nic->counters().NothingLeft() && b.nic->counters().NothingLeft();
}

}  // namespace hawser
