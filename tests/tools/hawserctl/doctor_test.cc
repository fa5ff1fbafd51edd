#include "tools/hawserctl/doctor.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <string>

namespace hawser::ctl {
namespace {

TEST(DoctorTest, TextNamesUsableLink) {
  bool rdma = false;
  const std::string text = Doctor(/*json=*/false, &rdma).value();
  EXPECT_NE(text.find("  grpc  minimum "), std::string::npos) << text;
  EXPECT_EQ(rdma, text.find("RDMA can be used.") != std::string::npos) << text;
  const bool grpc = text.find("Only gRPC can be used: ") != std::string::npos ||
                    text.find("Hawser uses gRPC on this machine.") != std::string::npos;
  EXPECT_NE(rdma, grpc) << text;
  // The machine of tools/rdma_vm has RDMA.
  if (std::getenv("HAWSER_RDMA_VM") == nullptr) return;
  EXPECT_TRUE(rdma) << text;
  EXPECT_NE(text.find("rxe0 port 1: ACTIVE, Ethernet"), std::string::npos) << text;
  EXPECT_NE(text.find("  rdma  minimum "), std::string::npos) << text;
}

TEST(DoctorTest, JsonNamesUsableLink) {
  bool rdma = false;
  const std::string text = Doctor(/*json=*/true, &rdma).value();
  EXPECT_NE(text.find(rdma ? "\"link\": \"rdma\"" : "\"link\": \"grpc\""), std::string::npos)
      << text;
}

}  // namespace
}  // namespace hawser::ctl
