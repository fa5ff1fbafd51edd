// Tests that content arrives unchanged and that each transfer ends once, while links fail and
// processes restart at random. A failed test prints the command that reproduces the failure.

#include <gtest/gtest.h>

#include <cstdlib>
#include <deque>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "tests/support/fake_node.h"
#include "tests/support/network_trouble.h"
#include "tests/support/program_seed.h"
#include "tests/transport/transfers/transfer_nodes.h"
#include "transport/stream/turn.h"

namespace hawser {
namespace {

constexpr int kNodes = 3;
constexpr int kSteps = 150;
constexpr size_t kBytesMax = 3 * 1000 * 1000;
constexpr uint32_t kSeedsForABug = 200;

// Returns the bytes of which all contents are a part.
absl::string_view Pattern() {
  static const auto* const pattern = new std::string(TestContent(kBytesMax));
  return *pattern;
}

// Returns the seed in HAWSER_CHAOS_SEED, or else one that changes with the code.
uint32_t FirstSeed() {
  static const auto of_program = static_cast<uint32_t>(ProgramSeed());
  const char* const text = std::getenv("HAWSER_CHAOS_SEED");
  return text == nullptr ? of_program : static_cast<uint32_t>(std::stoul(text));
}

std::string RepeatCommand(uint32_t seed) {
  return absl::StrCat(
      "bazel test --config=opt //tests/transport/transfers:transfer_chaos_test "
      "--test_filter='*/0' --test_env=HAWSER_CHAOS_SEED=",
      seed);
}

// A run of three nodes whose events depend on a seed.
class TransferChaos {
 public:
  TransferChaos(uint32_t seed, PlantedBug bug)
      : random_(seed), bug_(bug), rdma_(seed % 2 == 0), counters_start_(CountersStartOf(seed)) {
    for (NodeId id = 1; id <= kNodes; ++id) Begin(id);
  }
  ~TransferChaos() { later_.clear(); }

  // Returns a description of the first fault, or an empty string.
  std::string Run() {
    for (int step = 0; step < kSteps; ++step) {
      Step();
      RunFor(Below(30));
    }
    Heal();
    for (int step = 0; step < 100; ++step) RunFor(100);
    // The receiver waits for a minute for callers that have gone.
    for (int step = 0; step < 70; ++step) RunFor(1000);
    return Check();
  }

 private:
  struct Transfer {
    absl::string_view sent;      // What the caller sends.
    absl::string_view answered;  // What the receiver sends.
    int ends = 0;
    int stored = 0;    // How often the receiver has stored the content.
    int received = 0;  // How often the caller has stored the content of the receiver.
    bool wrong = false;
    CallStatus status = CallStatus::kOk;
    std::string text;
  };

  // Calls functions of readers and writers now or later, and sometimes forgets them.
  class Delays {
   public:
    explicit Delays(TransferChaos* chaos) : chaos_(chaos) { ++chaos_->objects_; }
    ~Delays() { --chaos_->objects_; }
    Delays(const Delays&) = delete;
    Delays& operator=(const Delays&) = delete;
    void Do(absl::AnyInvocable<void() &&> work) {
      if (chaos_->Below(3) != 0) return std::move(work)();
      chaos_->later_.push_back(std::move(work));
    }

   private:
    TransferChaos* const chaos_;
  };

  class Reader : public ContentReader {
   public:
    Reader(TransferChaos* chaos, absl::string_view content)
        : chaos_(chaos), delays_(chaos), left_(content) {}
    void Read(Done done) override {
      const absl::string_view bytes = left_.substr(0, 1 + chaos_->Below(400000));
      left_.remove_prefix(bytes.size());
      ++chaos_->held_;
      const Hold hold{[](void* chaos) { --static_cast<TransferChaos*>(chaos)->held_; }, chaos_};
      delays_.Do([bytes, hold, done = std::move(done)]() mutable {
        std::move(done)(ContentSegment{bytes, hold});
      });
    }

   private:
    TransferChaos* const chaos_;
    Delays delays_;
    absl::string_view left_;
  };

  class Writer : public ContentWriter {
   public:
    Writer(TransferChaos* chaos, absl::string_view expected, int* stored, bool* wrong)
        : delays_(chaos), expected_(expected), stored_(stored), wrong_(wrong) {}
    void Write(absl::string_view bytes, Lease lease, Done done) override {
      delays_.Do([this, bytes, lease = std::move(lease), done = std::move(done)]() mutable {
        *wrong_ = *wrong_ || expected_.substr(0, bytes.size()) != bytes;
        expected_.remove_prefix(std::min(bytes.size(), expected_.size()));
        std::move(done)(absl::OkStatus());
      });
    }
    void Finish(Done done) override {
      delays_.Do([this, done = std::move(done)]() mutable {
        *wrong_ = *wrong_ || !expected_.empty();
        ++*stored_;
        std::move(done)(absl::OkStatus());
      });
    }

   private:
    Delays delays_;
    absl::string_view expected_;
    int* const stored_;
    bool* const wrong_;
  };

  uint32_t Below(uint32_t limit) { return limit == 0 ? 0 : random_() % limit; }
  NodeId AnyNode() { return 1 + Below(kNodes); }

  void RunFor(int64_t ms) {
    for (auto& work : std::exchange(later_, {})) std::move(work)();
    cluster_.RunFor(ms);
  }

  void Begin(NodeId id) {
    FakeNodeParts parts;
    parts.rdma_ports = rdma_ ? 1 : 0;
    parts.counters_start = counters_start_;
    parts.planted_bug = bug_;
    FakeNode* const node = cluster_.Add(FakeOptions(id), parts);
    nodes_[id] = node;
    const absl::Status added = node->node()->RegisterEndpoint(
        "copy",
        [this](const Caller&, absl::string_view request) -> absl::StatusOr<CallContent> {
          size_t number = 0;
          if (!absl::SimpleAtoi(request, &number)) return absl::InvalidArgumentError("no number");
          Transfer& transfer = transfers_[number];
          CallContent content;
          content.received =
              std::make_unique<Writer>(this, transfer.sent, &transfer.stored, &transfer.wrong);
          content.sent = std::make_unique<Reader>(this, transfer.answered);
          return content;
        },
        {});
    EXPECT_TRUE(added.ok());
    for (NodeId peer = 1; peer <= kNodes; ++peer) {
      if (peer != id) node->AddPeer(peer);
    }
    node->Start();
  }

  absl::string_view AnyContent() {
    return Pattern().substr(Below(1000), Below(4) == 0 ? Below(kBytesMax) : Below(200000));
  }

  void StartTransfer() {
    const NodeId from = AnyNode();
    const size_t number = transfers_.size();
    transfers_.emplace_back();
    Transfer* const transfer = &transfers_.back();
    transfer->sent = AnyContent();
    transfer->answered = AnyContent();
    CallContent content;
    content.sent = std::make_unique<Reader>(this, transfer->sent);
    content.received =
        std::make_unique<Writer>(this, transfer->answered, &transfer->received, &transfer->wrong);
    const int64_t deadline_ns = Below(5) == 0
                                    ? cluster_.network.now_ns() + int64_t{Below(500)} * 1000000
                                    : std::numeric_limits<int64_t>::max();
    const CallId call = nodes_[from]->node()->CallWithContent(
        1 + from % kNodes, "copy", absl::StrCat(number), std::move(content), deadline_ns,
        [transfer](CallResult result) {
          ++transfer->ends;
          transfer->status = result.status;
          transfer->text = std::string(result.text);
        });
    if (Below(20) == 0) nodes_[from]->Cancel(call);
    // Some segments are lost with the link while later ones are still queued.
    if (transfer->sent.size() > kBytesMax / 3 && Below(2) == 0) {
      const char* const kind = rdma_ ? "/rdma" : "";
      cluster_.network.CutAfterFrames(absl::StrCat(FakeAddress(from), kind),
                                      absl::StrCat(FakeAddress(1 + from % kNodes), kind),
                                      2 + Below(10));
    }
  }

  void Step() {
    const char* const kind = rdma_ && Below(2) == 0 ? "/rdma" : "";
    const std::string a = absl::StrCat(FakeAddress(AnyNode()), kind);
    const std::string b = absl::StrCat(FakeAddress(AnyNode()), kind);
    const uint32_t what = Below(30);
    if (what < kNetworkTroubles) {
      return MakeTrouble(&cluster_.network, what, a, b, [this](uint32_t n) { return Below(n); });
    }
    if (what > 8) return StartTransfer();
    const NodeId id = AnyNode();
    const NodeId peer = 1 + id % kNodes;
    if (Below(2) == 0) {
      Below(2) == 0 ? nodes_[id]->Kill() : nodes_[id]->Stop();
      return Begin(id);
    }
    nodes_[id]->RemovePeer(peer);
    nodes_[id]->AddPeer(peer);
  }

  void Heal() {
    for (const char* kind : {"", "/rdma"}) {
      std::vector<std::string> addresses;
      for (NodeId id = 1; id <= kNodes; ++id) {
        addresses.push_back(absl::StrCat(FakeAddress(id), kind));
      }
      EndTrouble(&cluster_.network, addresses);
    }
  }

  std::string Check() const {
    int successful = 0;
    for (size_t number = 0; number < transfers_.size(); ++number) {
      const Transfer& transfer = transfers_[number];
      const bool ok = transfer.status == CallStatus::kOk;
      successful += ok;
      // No fault of a link or process may cause these errors.
      const bool impossible = transfer.status == CallStatus::kRequestError ||
                              transfer.status == CallStatus::kServerError;
      if (transfer.ends != 1 || transfer.wrong || impossible || transfer.stored > 1 ||
          transfer.received > 1 || (ok && transfer.stored + transfer.received != 2)) {
        return absl::StrCat("transfer ", number, " has ended ", transfer.ends, " times with ",
                            CallStatusName(transfer.status), " (", transfer.text, "), stored ",
                            transfer.stored, " and ", transfer.received, " times",
                            transfer.wrong ? ", with wrong bytes" : "");
      }
    }
    if (successful == 0) return "no transfer was successful";
    if (objects_ != 0 || held_ != 0) {
      return absl::StrCat(objects_, " readers and writers and ", held_, " segments are left");
    }
    for (const auto& [id, node] : nodes_) {
      if (!node->Describe().transfers.empty()) return "a node still has a transfer";
    }
    return cluster_.network.buffers_held() == 0 ? "" : "a lease is left";
  }

  std::mt19937 random_;
  const PlantedBug bug_;
  const bool rdma_;
  const uint32_t counters_start_;
  std::deque<Transfer> transfers_;
  int objects_ = 0;  // The number of readers and writers.
  int held_ = 0;     // The number of segments that the transport uses.
  std::vector<absl::AnyInvocable<void() &&>> later_;
  FakeCluster cluster_;
  std::map<NodeId, FakeNode*> nodes_;
};

class TransferChaosTest : public ::testing::TestWithParam<uint32_t> {};

TEST_P(TransferChaosTest, ContentArrivesAndEachTransferEndsOnce) {
  const uint32_t seed = FirstSeed() + GetParam();
  EXPECT_EQ(TransferChaos(seed, PlantedBug::kNone).Run(), "") << RepeatCommand(seed);
}

// Builds with planted bugs are usually builds with sanitizers, which need ten times as long.
INSTANTIATE_TEST_SUITE_P(Seeds, TransferChaosTest,
                         ::testing::Range(0u, kHasPlantedBugs ? 8u : 50u));

TEST(TransferPlantedBugTest, PlantedBugsAreDetected) {
  if (!kHasPlantedBugs) GTEST_SKIP() << "this build contains no planted bugs";
  for (const PlantedBug bug :
       {PlantedBug::kTransferOffsetIgnored, PlantedBug::kTransferForgotten}) {
    std::string fault;
    for (uint32_t seed = 0; seed < kSeedsForABug && fault.empty(); ++seed) {
      fault = TransferChaos(seed, bug).Run();
    }
    EXPECT_NE(fault, "") << static_cast<int>(bug);
  }
}

}  // namespace
}  // namespace hawser
