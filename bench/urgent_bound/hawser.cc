#include <unistd.h>

#include <array>
#include <atomic>
#include <cstring>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "bench/support/clock.h"
#include "bench/support/latency_histogram.h"
#include "bench/support/workload.h"
#include "bench/urgent_bound/contestants.h"
#include "transport/transport.h"

namespace hawser::bench {
namespace {

constexpr NodeId kMeasuring = 1;
constexpr NodeId kResponding = 2;
// The groups of the load, and of the small appends that are measured.
constexpr GroupId kLoadGroup = 0;
constexpr GroupId kMeasuredGroup = 1;

Options OptionsOf(NodeId node, const std::string& host, Compression compression) {
  Options options;
  options.node_id = node;
  options.cluster_id = "bench";
  options.listen_address = absl::StrCat(host, ":", kUrgentBoundPort);
  options.allow_insecure_network = true;
  options.compression = compression;
  return options;
}

std::string AddressOf(const std::string& host) { return absl::StrCat(host, ":", kUrgentBoundPort); }

// The data of messages: the letter x, or parts of a file that follow each other without repeating
// soon. The data is never freed, because links may use it longer than the senders exist.
class Data {
 public:
  explicit Data(const std::string& records)
      : bytes_(*new std::string(records.empty() ? std::string(kBytesMin, 'x')
                                                : ReadRecordsOrExit(records, kBytesMin))) {}

  absl::string_view Next(size_t bytes) {
    if (bytes_.size() - at_ < bytes) at_ = ++rounds_ % kBulkMessageBytes;  // Gives other parts.
    at_ += bytes;
    return absl::string_view(bytes_).substr(at_ - bytes, bytes);
  }

 private:
  static constexpr size_t kBytesMin = 2 * kBulkMessageBytes;

  const std::string& bytes_;
  size_t at_ = 0;
  size_t rounds_ = 0;
};

// Provides content without an end.
class EndlessReader : public ContentReader {
 public:
  explicit EndlessReader(const std::string& records) : data_(records) {}

  void Read(Done done) override {
    std::move(done)(ContentSegment{data_.Next(kBulkMessageBytes), {[](void*) {}, nullptr}});
  }

 private:
  Data data_;
};

// Ignores the content.
class NullWriter : public ContentWriter {
 public:
  void Write(absl::string_view bytes, Lease lease, Done done) override {
    std::move(done)(absl::OkStatus());
  }
  void Finish(Done done) override { std::move(done)(absl::OkStatus()); }
};

// Responds to heartbeats, and to small appends.
class Responder : public RaftHandler {
 public:
  void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) override {
    const bool heartbeat = message.type == MessageType::kHeartbeat;
    if (!heartbeat && group != kMeasuredGroup) return;
    MessageView response;
    response.type = heartbeat ? MessageType::kHeartbeatResp : MessageType::kAppResp;
    response.term = 1;
    response.index = message.index + 1;
    response.context = message.context;
    transport->Send(from, group, response);
  }
  void OnUnreachable(NodeId, const LossReport&) override {}
  std::unique_ptr<ContentWriter> OnSnapshot(NodeId, GroupId, const MessageView&) override {
    return std::make_unique<NullWriter>();
  }

  Transport* transport = nullptr;
};

// Measures the round trips of heartbeats and of small appends.
class Measurer : public RaftHandler {
 public:
  // Records that the append before `index` is sent.
  void OnAppend(uint64_t index) { append_sent_ns[index % append_sent_ns.size()].store(NowNs()); }

  void OnMessage(NodeId, GroupId, const MessageView& message, Lease) override {
    if (message.type == MessageType::kAppResp && measuring.load()) {
      appends.Record(NowNs() - append_sent_ns[message.index % append_sent_ns.size()].load());
    }
    if (message.type != MessageType::kHeartbeatResp) return;
    int64_t sent_ns;
    HAWSER_CHECK(message.context.size() == sizeof(sent_ns));
    std::memcpy(&sent_ns, message.context.data(), sizeof(sent_ns));
    if (measuring.load()) round_trips.Record(NowNs() - sent_ns);
  }
  void OnUnreachable(NodeId, const LossReport&) override {}
  void OnPeerChange(NodeId, bool is_up, LinkKind, CloseReason) override { up.store(is_up); }

  std::atomic<bool> up{false};
  std::atomic<bool> measuring{false};
  // The transport's thread uses the histograms until it has stopped.
  LatencyHistogram round_trips;
  LatencyHistogram appends;

 private:
  std::array<std::atomic<int64_t>, 4096> append_sent_ns{};  // By index.
};

// Sends messages of one load, so that some are always waiting.
class LoadSender {
 public:
  LoadSender(const UrgentBoundCase& c, Transport* transport)
      : load_(c.load), message_bytes_(c.message_bytes), transport_(transport), data_(c.records) {
    message_.term = 1;
    message_.log_term = 1;
    if (load_ == Load::kContent || load_ == Load::kAppendsAndContent) {
      MessageView snapshot;
      snapshot.type = MessageType::kSnap;
      transport->SendSnapshot(kResponding, kLoadGroup, snapshot,
                              std::make_unique<EndlessReader>(c.records), absl::InfiniteFuture(),
                              [](CallResult) {});
    }
    if (load_ == Load::kBulk) {
      message_.type = MessageType::kSnap;
      message_.snapshot = &snapshot_;
    } else {
      message_.type = MessageType::kApp;
      entry_.term = 1;
      message_.entries = absl::MakeConstSpan(&entry_, 1);
    }
  }

  void Fill() {
    if (load_ == Load::kNone || load_ == Load::kContent) return;
    while (waiting_.load() * message_bytes_ < kWaitingBytesMax) {
      message_.commit = message_.index;
      entry_.index = message_.index + 1;
      entry_.data = snapshot_.data = data_.Next(message_bytes_);
      waiting_.fetch_add(1);
      const Hold hold = {[](void* self) { static_cast<LoadSender*>(self)->waiting_.fetch_sub(1); },
                         this};
      HAWSER_CHECK(transport_->Send(kResponding, kLoadGroup, message_, hold) ==
                   SendResult::kAccepted);
      if (load_ != Load::kBulk) ++message_.index;
    }
  }

 private:
  // Includes the bytes in flight. Fills a line of 1 Gbit/s for 17 ms.
  static constexpr size_t kWaitingBytesMax = 2 * 1024 * 1024;

  const Load load_;
  const size_t message_bytes_;
  Transport* const transport_;
  Data data_;
  std::atomic<size_t> waiting_{0};  // The number of messages that the transport uses.
  EntryView entry_;
  SnapshotView snapshot_;
  MessageView message_;
};

// Sends a small append at a time.
class SmallAppends {
 public:
  SmallAppends(const std::string& records, Transport* transport, Measurer* measurer)
      : data_(records), transport_(transport), measurer_(measurer) {}

  void SendOne() {
    MessageView message;
    message.type = MessageType::kApp;
    message.term = message.log_term = 1;
    message.index = message.commit = index_;
    EntryView entry;
    entry.term = 1;
    entry.index = ++index_;
    entry.data = data_.Next(kSmallAppendBytes);
    message.entries = absl::MakeConstSpan(&entry, 1);
    measurer_->OnAppend(index_);
    transport_->Send(kResponding, kMeasuredGroup, message);
  }

 private:
  Data data_;
  Transport* const transport_;
  Measurer* const measurer_;
  uint64_t index_ = 0;
};

}  // namespace

void RespondWithHawser(const UrgentBoundCase& c) {
  Responder raft;
  auto transport = Transport::Create(OptionsOf(kResponding, c.there, c.compression), &raft);
  HAWSER_CHECK(transport.ok());
  raft.transport = transport->get();
  HAWSER_CHECK((*transport)->AddPeer(kMeasuring, {AddressOf(c.here)}).ok());
  HAWSER_CHECK((*transport)->Start().ok());
  while (true) pause();
}

UrgentBoundResult MeasureHawser(const UrgentBoundCase& c) {
  Measurer raft;
  auto transport = Transport::Create(OptionsOf(kMeasuring, c.here, c.compression), &raft);
  HAWSER_CHECK(transport.ok());
  HAWSER_CHECK((*transport)->AddPeer(kResponding, {AddressOf(c.there)}).ok());
  HAWSER_CHECK((*transport)->Start().ok());
  while (!raft.up.load()) usleep(1000);
  LoadSender load(c, transport->get());
  SmallAppends appends(c.records, transport->get(), &raft);
  MessageView heartbeat;
  heartbeat.type = MessageType::kHeartbeat;
  heartbeat.term = 1;
  const int64_t start_ns = NowNs();
  const int64_t warm_ns = start_ns + c.duration_ns / 5;
  uint64_t load_before = 0;
  const auto acknowledged = [&] {
    return (*transport)->Describe().peers[0].ledger.acknowledged.bytes;
  };
  for (int64_t next_ns = start_ns; NowNs() < start_ns + c.duration_ns;) {
    load.Fill();
    const int64_t now_ns = NowNs();
    if (now_ns < next_ns) {
      usleep(static_cast<useconds_t>((next_ns - now_ns) / 1000 + 1));
      continue;
    }
    next_ns = now_ns + kHeartbeatEveryNs;
    if (!raft.measuring.load() && now_ns >= warm_ns) {
      load_before = acknowledged();
      raft.measuring.store(true);
    }
    const int64_t sent_ns = NowNs();
    heartbeat.context = {reinterpret_cast<const char*>(&sent_ns), sizeof(sent_ns)};
    (*transport)->Send(kResponding, kLoadGroup, heartbeat);
    appends.SendOne();
  }
  raft.measuring.store(false);
  UrgentBoundResult result;
  result.load_bytes = acknowledged() - load_before;
  (*transport)->Stop(absl::ZeroDuration());
  result.heartbeats = raft.round_trips.count();
  result.p50_ns = raft.round_trips.PercentileNs(50);
  result.p99_ns = raft.round_trips.PercentileNs(99);
  result.max_ns = raft.round_trips.max_ns();
  result.append_p50_ns = raft.appends.PercentileNs(50);
  result.append_p99_ns = raft.appends.PercentileNs(99);
  return result;
}

}  // namespace hawser::bench
