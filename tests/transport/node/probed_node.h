#ifndef HAWSER_TESTS_TRANSPORT_NODE_PROBED_NODE_H_
#define HAWSER_TESTS_TRANSPORT_NODE_PROBED_NODE_H_

// A node on a FakeNetwork that records what it asks of its links, and a test fixture with it.

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/support/fake_node.h"
#include "tests/support/test_messages.h"

namespace hawser {

// What a ProbedLink reports, and what was done with it.
struct LinkProbe {
  size_t gather_max = 0;
  PathProperties path;

  int open_frames = 0;  // Allocated, and neither sent nor discarded.
  size_t gathered_bytes = 0;
  std::vector<size_t> writes;  // The bytes of each Flush.
  std::vector<size_t> unsent_limits;
};

// Passes frames to another link. Like a link with a pool, it returns more memory than requested.
class ProbedLink final : public Link {
 public:
  ProbedLink(Link* link, LinkProbe* probe) : link_(link), probe_(probe) {}
  ~ProbedLink() override = default;

  LinkKind kind() const override { return link_->kind(); }
  const std::string& remote_address() const override { return link_->remote_address(); }
  PathProperties path() const override { return probe_->path; }
  bool writable() const override { return link_->writable(); }
  void set_unsent_bytes_max(size_t bytes) override { probe_->unsent_limits.push_back(bytes); }
  FrameBuffer Allocate(size_t bytes) override {
    ++probe_->open_frames;
    return link_->Allocate(bytes + kGrpcCreditUnitBytes);
  }
  void Send(FrameBuffer frame, size_t bytes) override {
    --probe_->open_frames;
    unflushed_bytes_ += bytes;
    link_->Send(frame, bytes);
  }
  void Discard(FrameBuffer frame) override {
    --probe_->open_frames;
    link_->Discard(frame);
  }
  size_t gather_max() const override { return probe_->gather_max; }
  bool MayGather(GatherSegment* segment) const override { return true; }
  void SendGathered(FrameBuffer frame, size_t bytes, absl::Span<const GatherSegment> segments,
                    Hold done) override {
    std::string whole(frame.data, bytes);
    for (const GatherSegment& each : segments) whole.append(each.bytes.data(), each.bytes.size());
    probe_->gathered_bytes += whole.size() - bytes;
    Discard(frame);
    const FrameBuffer copy = Allocate(whole.size());
    Send(copy, whole.copy(copy.data, whole.size()));
    done.release(done.argument);
  }
  void Flush() override {
    if (unflushed_bytes_ > 0) probe_->writes.push_back(std::exchange(unflushed_bytes_, 0));
    link_->Flush();
  }
  void Close() override { link_->Close(); }

 private:
  Link* const link_;
  LinkProbe* const probe_;
  size_t unflushed_bytes_ = 0;
};

// Provides ProbedLinks for the connections that a node makes. Poll never waits.
class ProbedLinks final : public LinkProvider, public LinkWaiter {
 public:
  explicit ProbedLinks(FakeNetwork* network) : provider(network, FakeAddress(1)) {}

  const std::string& listen_address() const override { return provider.listen_address(); }
  void Start(LinkAcceptor* acceptor) override { provider.Start(acceptor); }
  Link* Dial(const std::string& address, LinkEvents* events) override {
    links_.push_back(std::make_unique<ProbedLink>(provider.Dial(address, events), &probe));
    return links_.back().get();
  }
  int Poll(int64_t deadline_ns) override {
    if (on_poll) on_poll(deadline_ns);
    return provider.Poll(deadline_ns);
  }
  int64_t SpinUntilNs(bool has_spare_core) const override { return spin_until_ns; }
  void Wake() override { ++wakes; }
  bool woken() const override { return wakes > 0; }
  int WaitFd() override { return 0; }
  void Shutdown() override { provider.Shutdown(); }

  FakeProvider provider;
  LinkProbe probe;
  int64_t spin_until_ns = 0;
  std::atomic<int> wakes{0};                         // Since the last call of Turn.
  std::function<void(int64_t deadline_ns)> on_poll;  // Runs where the event loop would wait.

 private:
  std::vector<std::unique_ptr<ProbedLink>> links_;
};

// Node 1 has ProbedLinks, and connects to the FakeNode 2. Its payloads are compressed only when the
// test calls Compress.
class ProbedNodeTest : public ::testing::Test, public FakeParty {
 protected:
  ~ProbedNodeTest() override { a_->Stop(0); }

  // Connects the nodes. Afterwards no frame is due for some time.
  void Open() {
    options_.loop_mode = LoopMode::kPoll;
    options_.log_sink = [this](const LogLine& line) { log_.emplace_back(line.text); };
    NodeParts parts;
    parts.handler = &raft_;
    parts.links = &links_;
    parts.grpc = &links_;
    parts.clock = &cluster_.network;
    parts.incarnation = 1000;
    if (options_.compression != Compression::kOff) parts.compressor = &compressor_;
    a_ = std::make_unique<Node>(options_, parts);
    cluster_.Drive(this);
    StartPeer();
    EXPECT_TRUE(a_->AddPeer(2, {FakeAddress(2)}).ok());
    EXPECT_TRUE(a_->Start().ok());
    a_->WaitFd();
    EXPECT_TRUE(cluster_.RunUntil([this] { return !raft_.up.empty(); }));
    cluster_.RunFor(20);
    links_.probe.writes.clear();
  }
  void StartPeer() {
    b_ = cluster_.Add(peer_options_);
    b_->AddPeer(1, {});
    b_->Start();
  }

  // Implements FakeParty.
  void Turn() override {
    links_.wakes = 0;
    a_->Turn(now_ns());
  }
  int64_t NextTurnNs() const override {
    if (a_->loop().ended()) return kNever;
    return links_.wakes > 0 ? now_ns()
                            : std::min(a_->loop().NextDeadlineNs(), links_.provider.NextEventNs());
  }
  uint64_t NextTurnOrder() const override { return 0; }

  int64_t now_ns() const { return cluster_.network.now_ns(); }
  void Advance(int64_t ns) { cluster_.network.AdvanceTo(now_ns() + ns); }
  void Stall(bool stalled) { cluster_.network.Stall(FakeAddress(1), FakeAddress(2), stalled); }
  void Compress() {
    for (auto& work : std::exchange(compressions_, {})) std::move(work)();
  }
  void Append(uint64_t index, std::string payload = "payload") {
    EXPECT_EQ(a_->Send(2, 0, TestAppend(index, std::move(payload)).view(), {}),
              SendResult::kAccepted);
  }
  void AppendFromOtherThread(uint64_t index) {
    EXPECT_EQ(a_->SendFromOtherThread(2, 0, TestAppend(index).view(), {}), SendResult::kAccepted);
  }
  bool Arrive(size_t messages) {
    return cluster_.RunUntil([&] { return b_->raft.messages.size() >= messages; });
  }
  PeerStatus Status() { return a_->Describe().peers.at(0); }

  Options options_ = FakeOptions(1);
  Options peer_options_ = FakeOptions(2);
  std::vector<std::string> log_;
  HoldCounter holds_;
  OneThreadRaft raft_;
  FakeCluster cluster_;
  ProbedLinks links_{&cluster_.network};
  std::vector<absl::AnyInvocable<void() &&>> compressions_;
  PayloadCompressor compressor_{
      [this](absl::AnyInvocable<void() &&> work) { compressions_.push_back(std::move(work)); },
      [](absl::AnyInvocable<void() &&> training) {}, [this] { links_.Wake(); }};
  std::unique_ptr<Node> a_;
  FakeNode* b_ = nullptr;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_TRANSPORT_NODE_PROBED_NODE_H_
