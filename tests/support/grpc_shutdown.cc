// Makes a test program wait after its last test until gRPC's library has shut down.
//
// That shutdown can run in the background, and joins gRPC's executor threads. A thread that has
// drawn random bytes from OpenSSL leaks its generator if it ends after OpenSSL's exit handler.
// LeakSanitizer reports that, so each test that uses gRPC's library with TLS must link this file.

#include <grpc/grpc.h>
#include <gtest/gtest.h>

#include "tests/support/wait_until.h"

namespace hawser {
namespace {

class GrpcShutdown : public testing::Environment {
  void TearDown() override {
    EXPECT_TRUE(WaitUntil([] { return grpc_is_initialized() == 0; }))
        << "gRPC still runs after the last test; a channel, server or credentials may have leaked";
  }
};

[[maybe_unused]] const testing::Environment* const grpc_shutdown_wait =
    testing::AddGlobalTestEnvironment(new GrpcShutdown);

}  // namespace
}  // namespace hawser
