// Tests how a GrpcProvider opens, uses and ends plain-text connections, with a stopped clock.

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <memory>
#include <string>
#include <vector>

#include "base/log.h"
#include "tests/support/raw_http2.h"
#include "tests/transport/link/grpc/fake_names.h"
#include "tests/transport/link/grpc/provider_fixture.h"
#include "tests/transport/link/grpc/raw_server.h"

namespace hawser {
namespace {

constexpr uint8_t kEndStream = 1;

// Returns a DATA frame that contains the frame "hello".
std::string Hello() { return Http2Data(GrpcMessageHead(7) + "\x0a\x05hello"); }

// Reads frames until one of `type` with `flags` arrives. The provider is not polled.
bool ReadUntil(RawTcp* client, uint8_t type, uint8_t flags = 0) {
  Http2Frame frame;
  while (client->Read(&frame)) {
    if (frame.type == type && (frame.flags & flags) == flags) return true;
  }
  return false;
}

class ConnectionTest : public StoppedClockFixture {
 protected:
  void SetUp() override { Start(); }

  // Connects a client, and waits until the provider has accepted it.
  std::unique_ptr<RawTcp> Connect() {
    auto client = std::make_unique<RawTcp>(address());
    EXPECT_TRUE(PollUntil([&] { return Has(client->descriptor(), POLLIN); }));
    return client;
  }
  std::unique_ptr<RawTcp> Call() {
    auto client = Connect();
    const size_t before = users_.size();
    client->Send(Http2CallOpening(kGrpcMethod));
    EXPECT_TRUE(PollUntil([&] { return users_.size() > before; }));
    Settle();
    return client;
  }
  // Dials `name` for `user`. Returns the connection, or nullptr if it does not arrive at `server`.
  std::unique_ptr<RawConnection> Dial(const std::string& name, const RawServer& server,
                                      LinkUser* user) {
    user->link = provider_->Dial(name + ":" + std::to_string(server.port()), user);
    std::unique_ptr<RawConnection> connection;
    PollUntil([&] {
      if (connection == nullptr) connection = server.Accept();
      return connection != nullptr && user->up;
    });
    return connection;
  }
};

TEST_F(ConnectionTest, ClosedLinkEndsStreamAtOnceAndConnectionAfter200Ms) {
  const auto client = Call();
  users_.at(0)->Close();
  ASSERT_TRUE(ReadUntil(client.get(), kHttp2Headers, kEndStream));
  Advance(199);
  EXPECT_TRUE(provider_->Lingers());
  EXPECT_FALSE(IsClosed(client->descriptor()));
  Advance(1);
  ASSERT_FALSE(provider_->Lingers());
  EXPECT_TRUE(ReadUntil(client.get(), kHttp2Goaway));
  EXPECT_TRUE(client->WaitClosed());
}

TEST_F(ConnectionTest, StreamThatClientEndsIsEndedByServer) {
  const auto client = Call();
  client->Send(Http2Frame{kHttp2DataFrame, kEndStream, 1, ""}.ToBytes());
  ASSERT_TRUE(PollUntil([&] { return !users_.at(0)->down.empty(); }));
  EXPECT_EQ(users_[0]->down, "the peer closed the stream");
  Settle();
  ASSERT_FALSE(provider_->Lingers());
  EXPECT_TRUE(ReadUntil(client.get(), kHttp2Headers, kEndStream));
}

TEST_F(ConnectionTest, EndOfConnectionThatArrivesWithFrameIsNoticed) {
  const auto client = Call();
  client->Send(Hello());
  shutdown(client->descriptor(), SHUT_WR);
  ASSERT_TRUE(PollUntil([&] { return !users_.at(0)->down.empty(); }));
  EXPECT_EQ(users_[0]->frames, std::vector<std::string>{"hello"});
  EXPECT_EQ(users_[0]->down, "the peer closed the connection");
}

TEST_F(ConnectionTest, FrameThatHasArrivedIsDeliveredAfterWriteHasFailed) {
  auto client = Call();
  client->Send(Hello());
  ASSERT_TRUE(AwaitDelivery(client->descriptor()));
  client.reset();
  ASSERT_TRUE(SendUntilUnwritable(*users_.at(0)));
  ASSERT_TRUE(PollUntil([&] { return !users_[0]->down.empty(); }));
  EXPECT_EQ(users_[0]->frames, std::vector<std::string>{"hello"});
}

TEST_F(ConnectionTest, ViolationOfHttp2IsProtocolError) {
  const auto client = Call();
  client->Send(Http2Frame{kHttp2Ping, 0, 3, "12345678"}.ToBytes());
  ASSERT_TRUE(PollUntil([&] { return users_.at(0)->link == nullptr; }));
  EXPECT_NE(users_[0]->garbage.find("HTTP/2: PROTOCOL_ERROR"), std::string::npos);
  EXPECT_EQ(users_[0]->down, "");
}

TEST_F(ConnectionTest, ShutdownClosesConnectionsAndListenerWithoutEvents) {
  const auto client = Call();
  RawTcp waiting(address());
  ASSERT_TRUE(AwaitEvent());
  LinkUser dialer;
  provider_->Dial(address(), &dialer);
  provider_->Shutdown();
  ASSERT_EQ(poller_->Dispatch(), 0);
  EXPECT_FALSE(provider_->HasWork());
  ASSERT_TRUE(ReadUntil(client.get(), kHttp2Goaway));
  EXPECT_TRUE(client->WaitClosed());
  EXPECT_TRUE(waiting.WaitClosed());
  EXPECT_EQ(users_.at(0)->down + dialer.down, "");
}

TEST_F(ConnectionTest, CallerLearnsThatNodeHasStopped) {
  accepts_ = false;
  LinkUser user;
  user.link = provider_->Dial(address(), &user);
  ASSERT_TRUE(PollUntil([&] { return !user.down.empty(); }));
  EXPECT_EQ(user.down, "gRPC status 14: the node has stopped");
  EXPECT_FALSE(user.unauthenticated);
}

TEST_F(ConnectionTest, LateCallThatIsClosedAtOnceLingersAsLongAsOthers) {
  accepts_ = false;
  const auto client = Connect();
  Advance(500);
  client->Send(Http2CallOpening(kGrpcMethod));
  ASSERT_TRUE(PollUntil([&] { return provider_->Lingers(); }));
  Advance(199);
  EXPECT_TRUE(provider_->Lingers());
}

TEST_F(ConnectionTest, ClientsWithoutCallAreRefusedAfterTimeoutAndFirstIsLogged) {
  std::vector<std::string> lines;
  const LogSink sink = [&lines](const LogLine& line) { lines.emplace_back(line.text); };
  const LogScope scope(1, &sink);
  const auto first = Connect();
  const auto second = Connect();
  Advance(999);
  EXPECT_TRUE(refused_.empty());
  Advance(1);
  EXPECT_EQ(refused_, std::vector<CloseReason>(2, CloseReason::kHelloTimeout));
  ASSERT_EQ(lines.size(), 1u);
  EXPECT_NE(lines[0].find("no call within 1000 ms (1 refused so far)"), std::string::npos)
      << lines[0];
}

TEST_F(ConnectionTest, FrameThatSocketAcceptsLeavesNoWork) {
  const auto client = Call();
  users_.at(0)->Send("hello");
  EXPECT_FALSE(provider_->HasWork());
  EXPECT_TRUE(ReadUntil(client.get(), kHttp2DataFrame));
}

TEST_F(ConnectionTest, EachEventIsAnnouncedAndCountedOnce) {
  const auto client = Call();
  client->Send(Hello());
  ASSERT_TRUE(AwaitEvent());
  EXPECT_EQ(poller_->Dispatch(), 1);
  const RawTcp other(address());
  ASSERT_TRUE(AwaitEvent());
  EXPECT_EQ(poller_->Dispatch(), 1);
  before_events_ = 0;
  EXPECT_EQ(provider_->PollOnce(stopped_ns_), 1);
  EXPECT_EQ(before_events_, 1);
}

TEST_F(ConnectionTest, PayloadIsReleasedBeforeFailureIsReported) {
  const std::string payload(8 << 20, 'p');
  auto client = Call();
  client->Send(Http2Frame{kHttp2WindowUpdate, 0, 0, BigEndian32(1 << 30)}.ToBytes() +
               Http2Frame{kHttp2WindowUpdate, 0, 1, BigEndian32(1 << 30)}.ToBytes() + Hello());
  LinkUser& user = *users_.at(0);
  ASSERT_TRUE(PollUntil([&] { return !user.frames.empty(); }));
  int released = 0;
  const GatherSegment segment = {payload};
  user.link->SendGathered(user.link->Allocate(1), 0, {&segment, 1},
                          {[](void* count) { ++*static_cast<int*>(count); }, &released});
  user.link->Flush();
  EXPECT_EQ(released, 0);
  user.on_down = [&released] { EXPECT_EQ(released, 1); };
  client.reset();
  EXPECT_TRUE(PollUntil([&] { return !user.down.empty(); }));
  provider_->Shutdown();
}

// Otherwise, each small message that the application keeps would occupy a whole buffer.
TEST_F(ConnectionTest, FramesThatUserKeepsShareOneBuffer) {
  const auto client = Call();
  std::vector<ReceiveBuffer*> kept;
  users_.at(0)->on_frame = [&kept](ReceiveBuffer* buffer) {
    buffer->Ref();
    kept.push_back(buffer);
  };
  for (size_t count = 1; count <= 2; ++count) {
    client->Send(Hello());
    ASSERT_TRUE(PollUntil([&] { return kept.size() == count; }));
  }
  EXPECT_EQ(kept[0], kept[1]);
  for (ReceiveBuffer* buffer : kept) buffer->Unref();
}

TEST_F(ConnectionTest, LargeFrameThatArrivesInPartsIsReadIntoOneBuffer) {
  const auto client = Call();
  LinkUser& user = *users_.at(0);
  user.on_frame = [](ReceiveBuffer* buffer) {
    EXPECT_NE(dynamic_cast<ReadBuffer*>(buffer), nullptr);
  };
  const std::string frame(300000, 'x');
  const std::string bytes =
      Hello() + Http2Data(GrpcMessageHead(300004) + "\x0a\xe0\xa7\x12" + frame);
  for (size_t at = 0; at < bytes.size(); at += 20000) {
    ASSERT_TRUE(client->Send(bytes.substr(at, 20000)));
    Settle();
  }
  ASSERT_TRUE(PollUntil([&] { return user.frames.size() == 2; }));
  EXPECT_TRUE(user.frames[1] == frame);
}

TEST_F(ConnectionTest, GrpcStatus16IsReportedAsUnauthenticated) {
  const RawServer server("127.0.0.1", 0);
  LinkUser user;
  const auto connection = Dial("127.0.0.1", server, &user);
  ASSERT_NE(connection, nullptr);
  const std::string fields = Http2Field(":status", "200") +
                             Http2Field("content-type", "application/grpc") +
                             Http2Field("grpc-status", "16") + Http2Field("grpc-message", "who?");
  connection->Send(Http2Frame{kHttp2Settings, 0, 0, ""}.ToBytes() +
                   Http2Frame{kHttp2Headers, kHttp2EndHeaders | kEndStream, 1, fields}.ToBytes());
  ASSERT_TRUE(PollUntil([&] { return !user.down.empty(); }));
  EXPECT_EQ(user.down, "gRPC status 16: who?");
  EXPECT_TRUE(user.unauthenticated);
}

TEST_F(ConnectionTest, EndOfLookupWakesProviderWhichConnectsAtOnce) {
  const RawServer server("127.0.0.1", 0);
  TheNames()->Delay("late.test", AF_INET);
  LinkUser user;
  user.link = provider_->Dial("late.test:" + std::to_string(server.port()), &user);
  Settle();
  TheNames()->Set("late.test", AF_INET, {"127.0.0.1"});
  ASSERT_TRUE(AwaitWake());
  EXPECT_TRUE(PollUntil([&] { return user.up; }));
}

TEST_F(ConnectionTest, AddressIsAvoidedOnlyIfItsConnectionFailsEarly) {
  const RawServer first("127.0.0.2", 0);
  const RawServer second("127.0.0.3", first.port());
  ASSERT_TRUE(second.listens());
  TheNames()->Set("two.test", AF_INET, {"127.0.0.2", "127.0.0.3"});
  for (const int64_t life_ms : {1000, 999}) {
    LinkUser user;
    auto connection = Dial("two.test", first, &user);
    ASSERT_NE(connection, nullptr);
    Advance(life_ms);
    connection.reset();
    ASSERT_TRUE(PollUntil([&] { return !user.down.empty(); }));
  }
  LinkUser user;
  EXPECT_NE(Dial("two.test", second, &user), nullptr);
}

TEST_F(ConnectionTest, ListenerThatCannotBindLeavesNoDescriptorOpen) {
  const auto lowest_free = [] {
    const int descriptor = socket(AF_UNIX, SOCK_STREAM, 0);
    close(descriptor);
    return descriptor;
  };
  const int before = lowest_free();
  EXPECT_FALSE(Listener::Create(poller_.get(), *ParseAddress(address())).ok());
  EXPECT_EQ(lowest_free(), before);
}

// Owns a connection that must not get a link.
struct RefusingOwner : GrpcConnectionOwner {
  LinkEvents* OnAccepted(Link* link) override {
    ADD_FAILURE() << "a link was accepted";
    return nullptr;
  }
  void AddWork(GrpcConnection* connection) override {}
  void AddHandshake(GrpcConnection* connection) override {}
  void OnRefused(CloseReason reason, absl::string_view remote, absl::string_view text) override {
    EXPECT_EQ(reason, CloseReason::kUnauthenticated);
    refusal = std::string(text);
  }

  std::string refusal;
};

// The connection is a socket pair. Only its label is an address of another machine.
TEST_F(ConnectionTest, PlainTextCallFromAnotherMachineIsRefused) {
  int ends[2];
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
  const RawConnection client(ends[1]);
  client.Send(Http2CallOpening(kGrpcMethod));
  SocketAddress remote;
  ASSERT_TRUE(ToSocketAddress("192.0.2.1", 7, &remote));
  SendMemory send_memory;
  ReceiveMemory read_memory;
  RefusingOwner owner;
  GrpcConnection connection(
      {poller_.get(), nullptr, nullptr, &send_memory, &read_memory, &options_}, &owner,
      {OwnedSocket(ends[0]), OwnedSocket(), remote}, /*tls=*/nullptr, stopped_ns_);
  connection.Work(stopped_ns_);
  EXPECT_EQ(owner.refusal.find("plain text is not allowed with 192.0.2.1:7"), 0u) << owner.refusal;
  char bytes[4096];
  const ssize_t count = recv(client.descriptor(), bytes, sizeof(bytes), 0);
  ASSERT_GT(count, 0);
  OutputQueue out(&send_memory);
  Http2Source source(&send_memory);
  Http2Session decoder(Http2Session::Role::kClient, &out);
  decoder.Call("test", kGrpcMethod, /*tls=*/false, &source);
  ASSERT_TRUE(decoder.Write());
  absl::string_view response(bytes, static_cast<size_t>(count));
  Http2Session::Data data;
  ASSERT_TRUE(decoder.Read(&response, &data)) << decoder.error();
  const std::vector<Http2Event> events = decoder.TakeEvents();
  ASSERT_FALSE(events.empty());
  EXPECT_EQ(events[0].headers.grpc_status, "16");
  EXPECT_EQ(events[0].headers.grpc_message, owner.refusal);
}

}  // namespace
}  // namespace hawser
