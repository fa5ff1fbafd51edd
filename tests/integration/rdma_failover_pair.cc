#include "tests/integration/rdma_failover_pair.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/log.h"
#include "codec/crc32c.h"
#include "tests/support/test_messages.h"
#include "transport/content_io.h"

namespace hawser {
namespace {

constexpr std::chrono::seconds kFailoverPatience{120};
// The emulated machine is slow, so the status is polled rarely and the load is low.
constexpr std::chrono::milliseconds kPollInterval{5};
constexpr std::chrono::microseconds kSendInterval{4000};
constexpr size_t kEntryBytes = 256;

// The marks of the current pair, for the log sink.
std::atomic<FailoverMarks*> current_marks{nullptr};

void WatchLog(const LogLine& line) {
  std::fprintf(stderr, "%.3f %.*s\n", static_cast<double>(SteadyNs()) / 1e9,
               static_cast<int>(line.text.size()), line.text.data());
  FailoverMarks* const marks = current_marks.load();
  if (marks == nullptr || !absl::StrContains(line.text, "rdma link closed")) return;
  int64_t none = 0;
  marks->detected_ns.compare_exchange_strong(none, SteadyNs());
}

// Returns the addresses of node 2 for gRPC, if it uses the ports 1 and 3.
std::vector<std::string> AddressesOnPorts(const std::string& listen_address) {
  // Without these rules, packets to another address of this machine would not leave it.
  HAWSER_CHECK(std::system("ip rule add pref 3 to 10.77.0.2 iif lo lookup 700 && "
                           "ip rule add pref 3 to 10.77.0.4 iif lo lookup 702") == 0);
  const std::string port = listen_address.substr(listen_address.rfind(':'));
  return {"10.77.0.2" + port, "10.77.0.4" + port};
}

Options OptionsOf(NodeId node, uint32_t peer_silent_ms, RdmaFailoverPair::Ports ports) {
  Options options;
  options.node_id = node;
  options.cluster_id = "test";
  const bool grpc_on_ports = ports == RdmaFailoverPair::Ports::kTwoWithGrpc;
  options.listen_address = grpc_on_ports ? "0.0.0.0:0" : "127.0.0.1:0";
  options.rdma_listen_address = absl::StrCat("10.77.0.", node, ":0");
  if (ports != RdmaFailoverPair::Ports::kOne) {
    absl::StrAppend(&options.rdma_listen_address, ",10.77.0.", node + 2, ":0");
  }
  options.allow_insecure_network = true;
  options.peer_silent_ms = peer_silent_ms;
  options.content_bytes_per_s_max = 2 << 20;
  options.tuning.rdma_spin_us_max = 0;
  // Retries soon after the wire is restored, so that a test can run many cycles. A shorter delay
  // would affect the recovery: creating a queue pair takes 0.1 s or more on the emulated machine.
  options.tuning.rdma_retry_ms_min = 400;
  options.tuning.rdma_retry_ms_max = 400;
  options.tuning.rdma_stable_ms = 100;
  // Makes the node return to RDMA however often the link is lost.
  options.tuning.rdma_flap_window_ms = 100;
  return options;
}

}  // namespace

int64_t SteadyNs() {
  return std::chrono::duration_cast<std::chrono::nanoseconds>(
             std::chrono::steady_clock::now().time_since_epoch())
      .count();
}

void RdmaFailoverPair::Sending::OnUnreachable(NodeId node, const LossReport& report) {
  for (const Tally& tally : report.by_reason) reported_lost += tally.messages;
}

void RdmaFailoverPair::Receiving::OnMessage(NodeId from, GroupId group, const MessageView& message,
                                            Lease lease) {
  const int64_t now_ns = SteadyNs();
  const int64_t gap_ns = now_ns - marks_->delivered_ns.exchange(now_ns);
  marks_->blackout_ns = std::max(marks_->blackout_ns.load(), gap_ns);
  if (marks_->detected_ns != 0 && marks_->resumed_ns == 0) marks_->resumed_ns = now_ns;
  if (message.index < next_) ++out_of_order;
  if (message.index > next_) missing += message.index - next_;
  next_ = message.index + 1;
  ++delivered;
  transport->Send(from, group, TestMessage(MessageType::kAppResp, message.index));
}

std::unique_ptr<ContentWriter> RdmaFailoverPair::Receiving::OnSnapshot(NodeId, GroupId,
                                                                       const MessageView&) {
  return WriteMemory(1 << 30, [this](const std::string& content, ContentWriter::Done done) {
    snapshot_checksum = Crc32c(content);
    std::move(done)(absl::OkStatus());
  });
}

RdmaFailoverPair::RdmaFailoverPair(uint32_t peer_silent_ms, Ports ports) {
  current_marks = &marks_;
  SetLogSink(&WatchLog);
  receiver_ = *Transport::Create(OptionsOf(2, peer_silent_ms, ports), &receiving_);
  sender_ = *Transport::Create(OptionsOf(1, peer_silent_ms, ports), &sending_);
  receiving_.transport = receiver_.get();
  HAWSER_CHECK(receiver_->AddPeer(1, {}).ok());
  const std::string address = receiver_->listen_address();
  const bool grpc_on_ports = ports == Ports::kTwoWithGrpc;
  HAWSER_CHECK(sender_
                   ->AddPeer(2, grpc_on_ports ? AddressesOnPorts(address)
                                              : std::vector<std::string>{address})
                   .ok());
  HAWSER_CHECK(receiver_->Start().ok());
  HAWSER_CHECK(sender_->Start().ok());
  // Waits for the first link, because appends that wait too long for it are lost.
  while (status().state != PeerState::kUp) {
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  load_ = std::thread([this] { Load(); });
}

RdmaFailoverPair::~RdmaFailoverPair() {
  stop_ = true;
  if (load_.joinable()) load_.join();
  sender_->Stop(absl::Seconds(1));
  receiver_->Stop(absl::Seconds(1));
  SetLogSink(nullptr);
  current_marks = nullptr;
}

void RdmaFailoverPair::Load() {
  const std::string data(kEntryBytes, 'x');
  auto next = std::chrono::steady_clock::now();
  for (uint64_t index = 0; !stop_;) {
    const TestAppend append(index, data);
    if (sender_->Send(2, 0, append.view()) == SendResult::kAccepted) accepted_ = ++index;
    next = std::max(next + kSendInterval, std::chrono::steady_clock::now() - 10 * kSendInterval);
    std::this_thread::sleep_until(next);
  }
}

bool RdmaFailoverPair::Until(const std::function<bool(const PeerStatus&)>& done) {
  const auto deadline = std::chrono::steady_clock::now() + kFailoverPatience;
  while (true) {
    const PeerStatus now = status();
    seen_.insert(absl::StrCat(SelectorStateName(now.selector_state), ": ",
                              LinkReasonText(now.link_reason), " [", LinkKindName(now.link), "]"));
    if (done(now)) return true;
    if (std::chrono::steady_clock::now() > deadline) return false;
    std::this_thread::sleep_for(kPollInterval);
  }
}

bool RdmaFailoverPair::Delivers(uint64_t count) {
  const uint64_t wanted = delivered() + count;
  return Until([&](const PeerStatus&) { return delivered() >= wanted; });
}

bool RdmaFailoverPair::Quiesce() {
  stop_ = true;
  load_.join();
  return Until([](const PeerStatus& status) {
    return status.ledger.queued.messages == 0 && status.ledger.in_flight.messages == 0 &&
           status.handed_over.messages == 0;
  });
}

void RdmaFailoverPair::ResetMarks() {
  marks_.detected_ns = 0;
  marks_.resumed_ns = 0;
  marks_.blackout_ns = 0;
}

}  // namespace hawser
