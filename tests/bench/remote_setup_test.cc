#include "bench/replication/remote_setup.h"

#include <unistd.h>

#include <functional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "bench/replication/control_channel.h"
#include "bench/support/network.h"
#include "bench/support/workload.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace hawser::bench {
namespace {

// Returns the error for the setup of a follower that `change` has modified, or an empty string.
std::string RemoteErrorFor(const std::function<void(Setup*)>& change) {
  Setup setup;
  setup.set_node(FollowerNode(0));
  setup.set_host("127.0.0.1");
  change(&setup);
  const int fd = ListenTcp("127.0.0.1:0").value();
  const absl::Status status = CheckRemoteSetup(setup, fd);
  close(fd);
  return std::string(status.message());
}

std::string RemoteErrorFor(const std::string& option) {
  return RemoteErrorFor([&option](Setup* s) { s->mutable_workload()->add_options(option); });
}

TEST(RemoteSetupTest, FollowerTakesTuning) {
  for (const char* option :
       {"rdma_slot_bytes=16384", "compression=on", "merge_runs=true", "tls_versions=1.3"}) {
    EXPECT_EQ(RemoteErrorFor(option), "");
  }
}

TEST(RemoteSetupTest, OptionsWithPathsOrAddressesAreRefused) {
  for (const char* name :
       {"record_directory", "tls_certificate_file", "tls_key_file", "tls_ca_file", "listen_address",
        "rdma_listen_address", "advertised_addresses"}) {
    EXPECT_THAT(RemoteErrorFor(absl::StrCat(name, "=1")),
                testing::HasSubstr(absl::StrCat("leave out ", name)));
  }
}

TEST(RemoteSetupTest, OptionsOfTheCInterfaceAreRefused) {
  EXPECT_NE(RemoteErrorFor("admin_address=127.0.0.1:0"), "");
  EXPECT_NE(RemoteErrorFor("tls_versions=1.3\nrecord_directory=."), "");
}

TEST(RemoteSetupTest, FieldsWithPathsOrAddressesAreRefused) {
  EXPECT_NE(RemoteErrorFor([](auto* s) { s->set_record_directory("."); }), "");
  EXPECT_NE(RemoteErrorFor([](auto* s) { s->mutable_workload()->set_records("file"); }), "");
  EXPECT_NE(RemoteErrorFor([](auto* s) { s->set_admin_address("127.0.0.1:7101"); }), "");
  EXPECT_NE(RemoteErrorFor([](auto* s) { s->set_host("0.0.0.0"); }), "");
  EXPECT_NE(RemoteErrorFor([](auto* s) { s->add_followers("127.0.0.1:7001"); }), "");
  EXPECT_NE(RemoteErrorFor([](auto* s) { s->set_node(kLeaderNode); }), "");
}

TEST(RemoteSetupTest, MemberOnThisMachineTakesPaths) {
  const std::pair<int, int> fds = ControlChannel::MakePair().value();
  const ControlChannel member(fds.first);
  const ControlChannel coordinator(fds.second);
  bench::Setup setup;
  setup.set_record_directory(".");
  EXPECT_TRUE(CheckRemoteSetup(setup, member.fd()).ok());
}

}  // namespace
}  // namespace hawser::bench
