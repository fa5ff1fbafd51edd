// Tests which endpoints of the C interface a node can call if it is no peer.

#include <fcntl.h>

#include <cstdint>
#include <optional>
#include <string>

#include "adapters/c/hawser.h"
#include "gtest/gtest.h"
#include "tests/adapters/c/c_node.h"
#include "tests/adapters/c/turning_node.h"
#include "tests/support/test_directory.h"

namespace hawser {
namespace {

constexpr char kEndpoints[] = "endpoints=join,write\ncontent_endpoints=seed,install\n";

// Node 1 calls node 2, and is no peer of it.
class CJoiningTest : public ::testing::Test {
 protected:
  // Starts node 2, whose program responds to each call with success.
  void Start(const std::string& options) {
    directory_.Write("content", "content");
    member_.emplace(2, options + "\nsnapshot_directory=" + directory_.Path(""),
                    [this](const std::string& record) { Respond(record); });
    caller_.AddPeer(*member_);
  }

  // Return the status of a call.
  uint32_t Call(const std::string& endpoint) {
    EXPECT_EQ(caller_.Send(CallOf(endpoint)), HAWSER_ACCEPTED);
    return NextStatus();
  }
  uint32_t CallWithContent(const std::string& endpoint) {
    const int fd = open(directory_.Path("content").c_str(), O_RDONLY | O_CLOEXEC);
    SendContent(caller_.get(), CallOf(endpoint).data(), fd, /*bytes=*/7);
    return NextStatus();
  }

  void ExpectThatProgramHasGotNoCall() {
    EXPECT_EQ(member_->Take(HAWSER_CALL, 0), "");
    EXPECT_EQ(member_->Take(HAWSER_CONTENT_CALL, 0), "");
  }
  void MakeCallerAPeer() { ASSERT_EQ(hawser_set_peer(member_->get(), 1, "", nullptr, 0), 0); }

  TurningNode caller_{1};

 private:
  static std::string CallOf(const std::string& endpoint) {
    hawser_call fields = {};
    fields.record.node = 2;
    return CallRecord(HAWSER_CALL, fields, endpoint, "request");
  }
  void Respond(const std::string& record) const {
    const auto call = PartOf<hawser_call>(record);
    if (call.record.kind != HAWSER_CALL && call.record.kind != HAWSER_CONTENT_CALL) return;
    member_->Send(CallRecord(HAWSER_RESPONSE, call, "", ""));
  }
  uint32_t NextStatus() {
    const std::string response = caller_.Take(HAWSER_RESPONSE);
    EXPECT_NE(response, "");
    return PartOf<hawser_call>(response).status;
  }

  TestDirectory directory_;
  std::optional<TurningNode> member_;
};

TEST_F(CJoiningTest, NoEndpointIsOpenByDefault) {
  Start(kEndpoints);
  EXPECT_EQ(Call("join"), HAWSER_CALL_PERMISSION_DENIED);
  EXPECT_EQ(CallWithContent("seed"), HAWSER_CALL_PERMISSION_DENIED);
  EXPECT_EQ(CallWithContent("join"), HAWSER_CALL_PERMISSION_DENIED) << "through a file";
  ExpectThatProgramHasGotNoCall();
}

TEST_F(CJoiningTest, OnlyTheListedEndpointsAreOpen) {
  Start(std::string(kEndpoints) + "joining_endpoints=join,seed");
  EXPECT_EQ(Call("write"), HAWSER_CALL_PERMISSION_DENIED);
  EXPECT_EQ(CallWithContent("install"), HAWSER_CALL_PERMISSION_DENIED);
  EXPECT_EQ(CallWithContent("write"), HAWSER_CALL_PERMISSION_DENIED) << "through a file";
  ExpectThatProgramHasGotNoCall();
  EXPECT_EQ(Call("join"), HAWSER_CALL_OK);
  EXPECT_EQ(CallWithContent("seed"), HAWSER_CALL_OK);
  EXPECT_EQ(CallWithContent("join"), HAWSER_CALL_OK) << "through a file";
}

TEST_F(CJoiningTest, UnlistedEndpointForFilesOpensNoName) {
  Start("content_endpoints=\nendpoints=join,hawser.data\njoining_endpoints=join");
  EXPECT_EQ(CallWithContent("any"), HAWSER_CALL_PERMISSION_DENIED);
  ExpectThatProgramHasGotNoCall();
}

TEST_F(CJoiningTest, ListedEndpointForFilesOpensEveryName) {
  Start("content_endpoints=\nendpoints=hawser.data\njoining_endpoints=hawser.data");
  EXPECT_EQ(CallWithContent("any"), HAWSER_CALL_OK);
}

TEST_F(CJoiningTest, AllEndpointsOpenWhenTheNodeBecomesAPeer) {
  Start(kEndpoints);
  ASSERT_EQ(Call("write"), HAWSER_CALL_PERMISSION_DENIED);
  MakeCallerAPeer();
  EXPECT_EQ(Call("write"), HAWSER_CALL_OK);
  EXPECT_EQ(CallWithContent("install"), HAWSER_CALL_OK);
  EXPECT_EQ(CallWithContent("write"), HAWSER_CALL_OK) << "through a file";
}

TEST(CJoiningOptionTest, NameThatIsNoEndpointIsRefusedAtTheStart) {
  const std::string options =
      std::string("node_id=1\ncluster_id=test\njoining_endpoints=join,other\n") + kEndpoints;
  char error[256] = "";
  EXPECT_EQ(hawser_create(options.c_str(), error, sizeof error), nullptr);
  EXPECT_STREQ(error,
               "joining_endpoints contains 'other'; add it to endpoints or content_endpoints");
}

}  // namespace
}  // namespace hawser
