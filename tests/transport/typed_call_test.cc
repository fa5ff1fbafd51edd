#include "transport/typed_call.h"

#include <gtest/gtest.h>

#include <atomic>
#include <string>

#include "tests/support/recording_raft.h"
#include "tests/support/wait_until.h"

namespace hawser {
namespace {

struct Unserializable {
  static bool SerializeToString(std::string* /*out*/) { return false; }
  static bool ParseFromArray(const void* /*bytes*/, int /*size*/) { return true; }
};

TEST(TypedCallTest, RequestThatCannotBeSerializedIsNotSent) {
  Options options;
  options.node_id = 1;
  options.cluster_id = "test";
  RecordingRaft raft;
  std::atomic<bool> ended{false};
  const auto transport = Transport::Create(options, &raft).value();
  ASSERT_TRUE(transport->AddPeer(2, {}).ok() && transport->Start().ok());
  CallTyped<Unserializable>(transport.get(), 2, "put", Unserializable(), absl::InfiniteFuture(),
                            [&](CallStatus status, absl::string_view text, Unserializable) {
                              EXPECT_EQ(status, CallStatus::kNotSent);
                              EXPECT_EQ(text, "the request cannot be serialized");
                              ended = true;
                            });
  EXPECT_TRUE(WaitUntil([&] { return ended.load(); }));
}

}  // namespace
}  // namespace hawser
