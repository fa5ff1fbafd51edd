#include "tools/hawserctl/doctor.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/log.h"
#include "transport/transport.h"

namespace hawser::ctl {
namespace {

using Clock = std::chrono::steady_clock;

constexpr int kRoundTrips = 200;
constexpr size_t kEntryBytes = 64;
constexpr std::chrono::seconds kPatience{20};
constexpr NodeId kSender = 1;
constexpr NodeId kResponder = 2;

MessageView Message(MessageType type, NodeId from, NodeId to, uint64_t index) {
  MessageView message;
  message.type = type;
  message.from = from;
  message.to = to;
  message.term = message.log_term = 1;
  message.index = index;
  return message;
}

// Responds to each append.
class Responder : public RaftHandler {
 public:
  void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease) override {
    transport->Send(from, group,
                    Message(MessageType::kAppResp, kResponder, kSender, message.index + 1));
  }
  void OnUnreachable(NodeId, const LossReport&) override {}

  Transport* transport = nullptr;
};

// Sends one append after the other and records the round-trip times. Each append is sent when the
// response to the previous one arrives.
class Sender : public RaftHandler {
 public:
  void OnMessage(NodeId, GroupId, const MessageView& message, Lease) override {
    const std::chrono::duration<double, std::micro> took = Clock::now() - sent_;
    std::unique_lock<std::mutex> lock(mu_);
    if (message.index != index_) return;
    times_us_.push_back(took.count());
    if (times_us_.size() < kRoundTrips) return SendNext();
    done_.notify_one();
  }
  void OnUnreachable(NodeId, const LossReport&) override {}

  // Returns kRoundTrips times in microseconds, or nothing if kPatience has passed before that.
  std::vector<double> Measure() {
    std::unique_lock<std::mutex> lock(mu_);
    times_us_.clear();
    SendNext();
    const bool all =
        done_.wait_for(lock, kPatience, [&] { return times_us_.size() >= kRoundTrips; });
    return all ? times_us_ : std::vector<double>();
  }

  Transport* transport = nullptr;

 private:
  void SendNext() {
    EntryView entry;
    entry.term = 1;
    entry.data = data_;
    MessageView message = Message(MessageType::kApp, kSender, kResponder, index_);
    entry.index = ++index_;
    message.entries = absl::MakeConstSpan(&entry, 1);
    sent_ = Clock::now();
    transport->Send(kResponder, 0, message);
  }

  const std::string data_ = std::string(kEntryBytes, 'x');
  std::mutex mu_;
  std::condition_variable done_;
  uint64_t index_ = 0;
  Clock::time_point sent_;
  std::vector<double> times_us_;
};

bool WaitUntil(const std::function<bool()>& done) {
  const auto deadline = Clock::now() + kPatience;
  while (!done()) {
    if (Clock::now() > deadline) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  return true;
}

// Suppresses log lines during the self-test, which reports failures itself.
class QuietLog {
 public:
  QuietLog() {
    SetLogSink([](const LogLine&) {});
  }
  ~QuietLog() { SetLogSink(nullptr); }
  QuietLog(const QuietLog&) = delete;
  QuietLog& operator=(const QuietLog&) = delete;
};

// Two connected nodes in this process.
class Pair {
 public:
  // Starts the nodes. Returns an error message, or an empty string if they have started.
  std::string Open(const std::string& rdma_host) {
    for (Side* side : {&sender_side_, &responder_side_}) {
      Options options;
      options.node_id = side->id;
      options.cluster_id = "hawserctl-doctor";
      options.listen_address = "127.0.0.1:0";
      if (!rdma_host.empty()) options.rdma_listen_address = absl::StrCat(rdma_host, ":0");
      options.allow_insecure_network = true;
      // The default timeouts are too short for a busy machine.
      options.peer_silent_ms = 10000;
      options.tuning.hello_timeout_ms = 10000;
      auto transport = Transport::Create(options, side->handler);
      if (!transport.ok()) return std::string(transport.status().message());
      side->transport = *std::move(transport);
    }
    sender_.transport = sender_side_.transport.get();
    responder_.transport = responder_side_.transport.get();
    const std::pair<Side*, Side*> directions[] = {{&sender_side_, &responder_side_},
                                                  {&responder_side_, &sender_side_}};
    for (const auto& [side, other] : directions) {
      absl::Status status =
          side->transport->AddPeer(other->id, {other->transport->listen_address()});
      if (status.ok()) status = side->transport->Start();
      if (!status.ok()) return std::string(status.message());
    }
    return "";
  }

  LinkTimes Measure(LinkKind kind) {
    LinkTimes times;
    for (Side* side : {&sender_side_, &responder_side_}) {
      const NodeId other = side == &sender_side_ ? kResponder : kSender;
      const absl::Status status = side->transport->PinLink(other, kind);
      if (!status.ok()) {
        // rdma_text explains why there is no RDMA link.
        const std::string text = StatusOf(*side).rdma_text;
        times.failure = text.empty() ? std::string(status.message()) : text;
        return times;
      }
    }
    if (!WaitUntil([&] { return IsOn(sender_side_, kind) && IsOn(responder_side_, kind); })) {
      times.failure = kind == LinkKind::kRdma ? StatusOf(sender_side_).rdma_text : "no connection";
      return times;
    }
    std::vector<double> all = sender_.Measure();
    if (all.empty()) {
      times.failure = "not all messages got a response";
      return times;
    }
    std::sort(all.begin(), all.end());
    times.measured = true;
    times.least_us = all.front();
    times.median_us = all[all.size() / 2];
    return times;
  }

 private:
  struct Side {
    NodeId id;
    RaftHandler* handler;
    std::unique_ptr<Transport> transport;
  };

  static PeerStatus StatusOf(const Side& side) {
    const TransportStatus status = side.transport->Describe();
    return status.peers.empty() ? PeerStatus() : status.peers[0];
  }
  static bool IsOn(const Side& side, LinkKind kind) {
    const PeerStatus status = StatusOf(side);
    return status.state == PeerState::kUp && status.link == kind;
  }

  Sender sender_;
  Responder responder_;
  // The transports must be destroyed before their handlers.
  Side sender_side_{kSender, &sender_, nullptr};
  Side responder_side_{kResponder, &responder_, nullptr};
};

}  // namespace

SelfTest RunSelfTest(const std::string& rdma_address) {
  const QuietLog quiet;
  SelfTest test;
  test.round_trips = kRoundTrips;
  Pair pair;
  test.grpc.failure = pair.Open(rdma_address);
  if (!test.grpc.failure.empty()) {
    if (!rdma_address.empty()) test.rdma.failure = test.grpc.failure;
    return test;
  }
  test.grpc = pair.Measure(LinkKind::kGrpc);
  if (!rdma_address.empty()) test.rdma = pair.Measure(LinkKind::kRdma);
  return test;
}

absl::StatusOr<std::string> Doctor(bool json, bool* rdma) {
  const HostFacts facts = GatherFacts();
  Report report = Diagnose(facts, ProbeRdma("0.0.0.0"));
  const auto v4 = std::find_if(report.addresses.begin(), report.addresses.end(),
                               [](const std::string& text) { return text.find(':') == text.npos; });
  std::string address;
  if (report.rdma) address = v4 != report.addresses.end() ? *v4 : "[" + report.addresses[0] + "]";
  const SelfTest test = RunSelfTest(address);
  AddSelfTest(test, &report);
  *rdma = report.rdma;
  if (json) return ReportJson(facts, report, test);
  return ReportText(report, test);
}

}  // namespace hawser::ctl
