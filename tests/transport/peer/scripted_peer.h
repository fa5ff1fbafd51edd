#ifndef HAWSER_TESTS_TRANSPORT_PEER_SCRIPTED_PEER_H_
#define HAWSER_TESTS_TRANSPORT_PEER_SCRIPTED_PEER_H_

// A fixture in which the test plays the peer of a node on any number of links, in virtual time.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/little_endian.h"
#include "tests/support/fake_node.h"
#include "tests/support/raw_frames.h"
#include "tests/support/test_messages.h"

namespace hawser {

// The virtual time, and the events of links that the node has not handled yet.
struct Timeline {
  void After(int64_t delay_ns, std::function<void()> event) {
    events.emplace(now_ns + delay_ns, std::move(event));
  }

  int64_t now_ns = 1000000 * kMs;
  std::multimap<int64_t, std::function<void()>> events;
};

// A frame that the node has flushed.
struct SentFrame : RawFrame {
  uint32_t Word(size_t i) const { return LoadLittle<uint32_t>(&body.at(4 * i)); }

  int64_t at_ns = 0;
};

// A link of the node. By itself, the other end only responds to PINGs.
class ScriptedLink final : public Link {
 public:
  ScriptedLink(Timeline* time, LinkKind kind)
      : pong_delay_ns(kind == LinkKind::kRdma ? 10000 : 100000), time_(time), kind_(kind) {}

  // --- What the peer does. The node notices it in its next turn. ---

  void Happen(std::function<void()> event, int64_t delay_ns = 0) {
    time_->After(delay_ns, [this, event = std::move(event)] {
      if (!closed) event();
    });
  }
  void Deliver(FrameHeader header, const std::string& body, int64_t delay_ns = 0) {
    Happen([this, header, body] { Arrive(header, body); }, delay_ns);
  }
  void Deliver(FrameType type, const std::string& body = "", int64_t delay_ns = 0) {
    FrameHeader header;
    header.type = type;
    Deliver(header, body, delay_ns);
  }
  void DeliverData(Lane lane, const std::string& body) {
    FrameHeader header;
    header.type = FrameType::kData;
    header.lane = lane;
    header.count = 1;
    Deliver(header, body);
  }
  void DeliverMessage(const MessageView& message, GroupId group = 0) {
    const Lane lane = LaneOfType(message.type);
    std::string body(MessageEncoder::SizeBound(message), '\0');
    auto& encoder = encoders_.try_emplace(lane, CodecLimits()).first->second;
    body.resize(encoder.Encode(group, message, &body[0], body.size()));
    DeliverData(lane, body);
  }
  void DeliverVote(uint64_t index) { DeliverMessage(TestMessage(MessageType::kVote, index)); }
  void DeliverStart(uint32_t epoch, uint32_t fence) {
    encoders_.clear();
    Deliver(FrameType::kStart, StartBody(epoch, fence));
  }
  void DeliverSwitch(uint32_t epoch) {
    Deliver(FrameType::kSwitch, StartBody(epoch, 0).substr(0, 4));
  }
  void Fail() {
    Happen([this] {
      closed = true;
      events->OnLinkDown("the link has failed");
    });
  }

  // --- What the node has done ---

  size_t Count(FrameType type, int64_t since_ns = 0) const {
    size_t count = 0;
    for (const SentFrame& each : sent) count += each.header.type == type && each.at_ns >= since_ns;
    return count;
  }
  SentFrame Last(FrameType type) const {
    for (auto frame = sent.rbegin(); frame != sent.rend(); ++frame) {
      if (frame->header.type == type) return *frame;
    }
    ADD_FAILURE() << "the node has sent no " << FrameTypeName(type);
    return {{FrameHeader(), std::string(12, '\0')}, 0};
  }
  // Returns the number of the newest FENCE.
  uint32_t fence() const { return Last(FrameType::kFence).Word(2); }
  std::vector<Control> Controls(Control::Kind kind) const {
    std::vector<Control> controls;
    for (const SentFrame& frame : sent) {
      Control control;
      if (frame.header.type != FrameType::kControl) continue;
      if (DecodeControl(frame.body, &control) && control.kind == kind) controls.push_back(control);
    }
    return controls;
  }

  // Implements Link.
  LinkKind kind() const override { return kind_; }
  const std::string& remote_address() const override { return address_; }
  const LinkIdentity& identity() const override { return proven; }
  PathProperties path() const override { return properties; }
  bool writable() const override { return has_room; }
  FrameBuffer Allocate(size_t bytes) override {
    EXPECT_FALSE(closed);
    return {&building_.emplace_back(bytes, '\0')[0], bytes};
  }
  void Send(FrameBuffer frame, size_t bytes) override {
    unflushed_.emplace_back(frame.data, bytes);
    Discard(frame);
  }
  void Discard(FrameBuffer frame) override {
    building_.remove_if([&](const std::string& each) { return each.data() == frame.data; });
  }
  void Flush() override {
    EXPECT_FALSE(closed);
    for (const std::string& frame : std::exchange(unflushed_, {})) Record(frame);
  }
  void Close() override {
    EXPECT_FALSE(std::exchange(closed, true));
    closed_ns = time_->now_ns;
  }

  LinkEvents* events = nullptr;
  LinkIdentity proven;
  PathProperties properties;
  bool has_room = true;
  bool responds = true;  // Whether PINGs get a PONG.
  int64_t pong_delay_ns;
  bool grants = true;  // Whether `credit` follows what the node sends.
  uint32_t credit = 512;
  bool acknowledges = true;  // Whether `ack` follows what the node sends.
  uint32_t ack = 0;

  std::vector<SentFrame> sent;
  bool closed = false;
  int64_t closed_ns = 0;
  CloseReason reason = CloseReason::kNone;  // From the GOAWAY of the node.
  std::string text;

 private:
  struct Buffer final : ReceiveBuffer {
    size_t held_bytes() const override { return bytes.size(); }
    void Free() override { delete this; }
    std::string bytes;
  };

  void Arrive(FrameHeader header, const std::string& body) {
    header.sequence = sequence_ += IsSequenced(header.type);
    header.ack = ack;
    header.credit = credit;
    auto* const buffer = new Buffer;
    const Lease lease(buffer);
    buffer->bytes = RawFrameBytes(header, body);
    events->OnFrame(buffer, buffer->bytes);
  }
  void Record(const std::string& frame) {
    FrameHeader header;
    absl::string_view body;
    ASSERT_EQ(DecodeFrame(frame, &header, &body), CloseReason::kNone);
    sent.push_back({{header, std::string(body)}, time_->now_ns});
    if (grants && header.type != FrameType::kHello) {
      credit += CreditUnits(frame.size(), kGrpcCreditUnitBytes);
    }
    if (acknowledges) ack = header.sequence;
    if (header.type == FrameType::kGoaway) DecodeGoaway(body, &reason, &text);
    if (header.type == FrameType::kPing && responds) {
      Deliver(FrameType::kPong, std::string(body), pong_delay_ns);
    }
  }

  Timeline* const time_;
  const LinkKind kind_;
  const std::string address_ = "192.0.2.1:50000";
  std::list<std::string> building_;
  std::vector<std::string> unflushed_;
  std::map<Lane, MessageEncoder> encoders_;
  uint32_t sequence_ = 0;
};

// The links and the clock of the node. As with sockets, a Poll handles all events that are due.
class ScriptedNetwork final : public Clock,
                              public LinkProvider,
                              public LinkWaiter,
                              public LinkTickets {
 public:
  ScriptedLink* Make(LinkKind kind) { return &links_.emplace_back(&time, kind); }

  int64_t NowNs() const override { return time.now_ns; }
  const std::string& listen_address() const override { return address_; }
  void Start(LinkAcceptor* node) override { acceptor = node; }
  Link* Dial(const std::string& address, LinkEvents* events) override {
    dials.push_back(Make(LinkKind::kGrpc));
    dials.back()->events = events;
    return dials.back();
  }
  int Poll(int64_t deadline_ns) override {
    const auto due = std::distance(time.events.begin(), time.events.upper_bound(time.now_ns));
    if (due > 0) acceptor->BeforeEvents();
    for (auto i = due; i > 0; --i) time.events.extract(time.events.begin()).mapped()();
    return static_cast<int>(due);
  }
  void Wake() override { woken = true; }
  int WaitFd() override { return 0; }
  void Shutdown() override { time.events.clear(); }

  // The node has an RDMA address, but neither requests nor issues tickets.
  const std::vector<std::string>& addresses() const override { return rdma_addresses_; }
  const std::string& absence() const override { return address_; }  // Never asked for.
  absl::StatusOr<TicketRequest> Ask(const LinkPath&, uint32_t) override { return TicketRequest(); }
  Link* Redeem(const TicketParties&, const TicketRequest&, const Ticket&, LinkEvents*) override {
    return nullptr;
  }
  CloseReason Issue(const TicketParties&, const TicketRequest&, Ticket*, std::string*) override {
    return CloseReason::kNotBuilt;
  }
  void Void(NodeId dialer) override {}

  Timeline time;
  LinkAcceptor* acceptor = nullptr;
  std::vector<ScriptedLink*> dials;  // The connections that the node has started to make.
  bool woken = false;

 private:
  const std::string address_ = "192.0.2.2:7000";
  const std::vector<std::string> rdma_addresses_ = {"192.0.2.2:7001"};
  std::list<ScriptedLink> links_;
};

// Node 2 and its peer `peer_`. Tests can change `options_` and `peer_` before StartNode or Open.
class ScriptedPeerTest : public ::testing::Test {
 protected:
  void StartNode(std::vector<std::string> peer_addresses = {}) {
    options_.loop_mode = LoopMode::kPoll;
    options_.log_sink = [this](const LogLine& line) { log_.emplace_back(line.text); };
    NodeParts parts;
    parts.handler = handler_;
    parts.links = &network_;
    parts.grpc = &network_;
    parts.rdma = &network_;
    parts.clock = &network_;
    parts.incarnation = 2;
    node_ = std::make_unique<Node>(options_, parts);
    EXPECT_TRUE(node_->AddPeer(peer_, std::move(peer_addresses)).ok());
    EXPECT_TRUE(node_->Start().ok());
    node_->WaitFd();
    Settle();
  }

  // Runs the turns that are due until `done()` returns true. Returns false after `within_ms`.
  bool RunUntil(const std::function<bool()>& done, int64_t within_ms = 20000) {
    Timeline& time = network_.time;
    const int64_t until_ns = time.now_ns + within_ms * kMs;
    for (int turns = 0; !done(); ++turns) {
      HAWSER_CHECK(turns < 100000);
      int64_t next_ns = std::exchange(network_.woken, false) ? 0 : node_->loop().NextDeadlineNs();
      if (!time.events.empty()) next_ns = std::min(next_ns, time.events.begin()->first);
      time.now_ns = std::max(time.now_ns, std::min(next_ns, until_ns));
      if (next_ns > until_ns) return false;
      node_->Turn(time.now_ns);
      node_->core().CheckInvariants();
    }
    return true;
  }
  void RunFor(int64_t ms) {
    RunUntil([] { return false; }, ms);
  }
  void Settle() { RunFor(0); }
  // Runs until the node has sent the next PING on `link`.
  void AwaitPing(const ScriptedLink* link) {
    const size_t pings = link->Count(FrameType::kPing);
    EXPECT_TRUE(RunUntil([&] { return link->Count(FrameType::kPing) > pings; }));
  }
  int64_t now_ns() const { return network_.time.now_ns; }
  // Lets time pass in which the node does not run.
  void Pause(int64_t ms) { network_.time.now_ns += ms * kMs; }

  Hello PeerHello(LinkKind kind = LinkKind::kGrpc) const {
    Hello hello = RawHello(peer_, 2, incarnation_);
    hello.rdma_addresses = peer_rdma_addresses_;
    if (kind == LinkKind::kRdma) hello.frame_bytes_max = hello.receive_unit_bytes = 8192;
    return hello;
  }
  // The peer connects.
  ScriptedLink* Connect(LinkKind kind = LinkKind::kGrpc) {
    ScriptedLink* const link = network_.Make(kind);
    link->Happen([this, link] { link->events = network_.acceptor->OnAccepted(link); });
    Settle();
    return link;
  }
  // The peer sends its HELLO.
  ScriptedLink* Greet(ScriptedLink* link) {
    link->Deliver(FrameType::kHello, EncodeHello(PeerHello(link->kind())));
    Settle();
    return link;
  }
  // The newest connection that the node makes succeeds.
  ScriptedLink* CompleteDial() {
    ScriptedLink* const link = network_.dials.at(network_.dials.size() - 1);
    link->Happen([link] { link->events->OnLinkUp(); });
    Settle();
    return link;
  }
  // The peer sends a new FENCE, which says that it has consumed nothing.
  ScriptedLink* Fence(ScriptedLink* link) {
    link->Deliver(FrameType::kFence, FenceBody(0, 0, ++fence_));
    Settle();
    return link;
  }
  // Starts both directions on a link on which the HELLOs were exchanged.
  ScriptedLink* StartEpochs(ScriptedLink* link) {
    Fence(link)->DeliverStart(++epoch_, link->fence());
    RunFor(1);
    EXPECT_EQ(Status().state, PeerState::kUp);
    return link;
  }
  ScriptedLink* Open() {
    if (node_ == nullptr) StartNode();
    return StartEpochs(Greet(Connect()));
  }
  // The peer opens a further link, and has nothing to fence.
  ScriptedLink* AddLink(LinkKind kind) {
    ScriptedLink* const link = Greet(Connect(kind));
    link->Deliver(FrameType::kAck);
    Settle();
    return link;
  }
  // Opens `grpc_` and `rdma_`. The peer sends on gRPC, and the node on `used`.
  void OpenBoth(LinkKind used) {
    peer_rdma_addresses_ = {"192.0.2.1:7001"};
    grpc_ = Open();
    rdma_ = AddLink(LinkKind::kRdma);
    RunFor(10);
    if (used == LinkKind::kGrpc) Pin(used);
    RunFor(10);
    EXPECT_EQ(Status().link, used);
  }

  void Pin(LinkKind kind) {
    EXPECT_TRUE(node_->PinLink(peer_, kind).ok());
    Settle();
  }
  void Send(const MessageView& message) {
    EXPECT_EQ(node_->Send(peer_, 0, message, {}), SendResult::kAccepted);
  }
  PeerStatus Status() const {
    TransportStatus status;
    node_->core().Describe(&status);
    return status.peers.at(0);
  }
  // Returns how many lines of the log contain `text`.
  int Logged(const std::string& text) const {
    int count = 0;
    for (const std::string& line : log_) count += line.find(text) != std::string::npos;
    return count;
  }

  Options options_ = FakeOptions(2);
  NodeId peer_ = 1;
  uint64_t incarnation_ = 1000;  // Of the peer, like the following three members.
  std::vector<std::string> peer_rdma_addresses_;
  uint32_t fence_ = 0;
  uint32_t epoch_ = 0;
  ScriptedNetwork network_;
  OneThreadRaft raft_;
  RaftHandler* handler_ = &raft_;
  std::vector<std::string> log_;
  std::unique_ptr<Node> node_;
  ScriptedLink* grpc_ = nullptr;
  ScriptedLink* rdma_ = nullptr;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_TRANSPORT_PEER_SCRIPTED_PEER_H_
