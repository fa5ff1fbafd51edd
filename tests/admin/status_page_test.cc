// Tests the pages of the HTTP server without a server.

#include "admin/status_page.h"

#include <gtest/gtest.h>

#include "absl/strings/match.h"

namespace hawser::admin {
namespace {

class StatusPageTest : public ::testing::Test {
 protected:
  StatusPageTest() {
    list_.mutable_node()->set_node(1);
    list_.mutable_node()->set_cluster_id("orders");
    Stream* const stream = list_.add_streams();
    stream->set_node(2);
    stream->set_state("up");
  }
  HttpResponse Get(const std::string& path) {
    return PageAt(path, list_, recorder_, absl::FromUnixSeconds(1700000000));
  }

  StreamList list_;
  HistoryRecorder recorder_;
};

TEST_F(StatusPageTest, TextsOfPeersAreEscaped) {
  list_.mutable_streams(0)->set_state("idle");
  list_.mutable_streams(0)->set_state_reason("link_error");
  list_.mutable_streams(0)->set_state_text("<script>alert('x')</script>");
  for (const char* path : {"/", "/peer/2"}) {
    const HttpResponse page = Get(path);
    EXPECT_EQ(page.status, 200);
    EXPECT_FALSE(absl::StrContains(page.body, "<script>alert")) << path;
    EXPECT_TRUE(absl::StrContains(page.body, "&lt;script&gt;alert")) << path;
  }
}

TEST_F(StatusPageTest, HealthIsForProbes) {
  EXPECT_EQ(Get("/health").status, 200);
  list_.mutable_streams(0)->set_state("connecting");
  list_.mutable_streams(0)->set_down_ms(65000);
  EXPECT_EQ(Get("/health").status, 503);
  EXPECT_EQ(Get("/health").body, "peer 2 has not been connected for 65s\n");
  list_.mutable_streams(0)->set_drain("drained");
  EXPECT_EQ(Get("/health").status, 200);
}

TEST_F(StatusPageTest, ForgottenDrainIsAProblem) {
  Stream* const stream = list_.mutable_streams(0);
  stream->set_state("idle");
  stream->set_drain("drained");
  stream->set_down_ms(599000);
  EXPECT_EQ(Get("/health").status, 200);
  stream->set_down_ms(601000);
  EXPECT_EQ(Get("/health").body, "peer 2 is drained here; \"hawserctl resume 2\" ends this\n");
}

TEST_F(StatusPageTest, CertificateThatExpiresSoonIsAProblem) {
  list_.mutable_node()->set_certificate_expires_s(1700000000 + 8 * 86400);
  EXPECT_EQ(Get("/health").status, 200);
  list_.mutable_node()->set_certificate_expires_s(1700000000 + 6 * 86400);
  EXPECT_EQ(Get("/health").status, 503);
}

TEST_F(StatusPageTest, UnknownPagesAndPeersAreNotFound) {
  for (const char* path : {"/x", "/peer/9", "/peer/", "/peer/2/x", "/../etc/passwd"}) {
    EXPECT_EQ(Get(path).status, 404) << path;
  }
}

}  // namespace
}  // namespace hawser::admin
