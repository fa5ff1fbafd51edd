// Tests lookups of host names without a Connector. The tests replace getaddrinfo.

#include <gtest/gtest.h>
#include <sys/socket.h>

#include <memory>
#include <string>

#include "tests/transport/link/grpc/fake_names.h"
#include "transport/link/address.h"
#include "transport/link/grpc/connector.h"

namespace hawser {
namespace {

TEST(ResolverTest, NameWithLastDotIsFoundWithoutIt) {
  TheNames()->Set("hosts.test", AF_INET, {"127.0.0.3"});
  std::string error;
  EXPECT_EQ(LookUpHost("hosts.test.", AF_INET, &error).size(), 1u) << error;
  EXPECT_TRUE(LookUpHost("missing.test.", AF_INET, &error).empty());
}

TEST(ResolverTest, LookupMayEndAfterResolverIsDestroyed) {
  TheNames()->Delay("gone.test", AF_INET);
  int woken = 0;
  auto resolver = std::make_unique<Resolver>([&woken] { ++woken; });
  EXPECT_FALSE(resolver->Resolve("gone.test", Resolver::Family::kAll, 0).done);
  resolver.reset();
  TheNames()->Set("gone.test", AF_INET, {"127.0.0.1"});
  EXPECT_EQ(woken, 0);
}

}  // namespace
}  // namespace hawser
