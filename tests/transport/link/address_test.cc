// Tests which texts are parsed as addresses, and which addresses are loopback addresses.

#include "transport/link/address.h"

#include <gtest/gtest.h>
#include <net/if.h>
#include <netinet/in.h>

#include <array>
#include <string>
#include <vector>

namespace hawser {
namespace {

TEST(AddressTest, ValidAddressesAreParsed) {
  const struct {
    const char* text;
    const char* host;
    int port;
  } cases[] = {
      {"127.0.0.1:7001", "127.0.0.1", 7001}, {"localhost:0", "localhost", 0},
      {"[::1]:65535", "::1", 65535},         {"node-1.example.org:7", "node-1.example.org", 7},
      {"0.0.0.0:7001", "0.0.0.0", 7001},
  };
  for (const auto& c : cases) {
    const absl::StatusOr<Address> address = ParseAddress(c.text);
    ASSERT_TRUE(address.ok()) << address.status();
    EXPECT_EQ(address->host, c.host);
    EXPECT_EQ(address->port, c.port);
    EXPECT_EQ(address->ToString(), c.text);
  }
}

TEST(AddressTest, InvalidAddressesAreRefusedWithExpectedForm) {
  const std::string long_host(300, 'h');
  for (const std::string& text :
       {std::string(), std::string("localhost"), std::string(":7001"), std::string("host:"),
        std::string("host:port"), std::string("host:65536"), std::string("host:-1"),
        std::string("host:70 01"), std::string("::1:7001"), std::string("[::1]7001"),
        std::string("[nonsense]:7001"), std::string("[::1:7001"), std::string("ho st:7001"),
        std::string("dns:///host:7001"), std::string("unix:/tmp/socket:1"), long_host + ":7001"}) {
    const absl::StatusOr<Address> address = ParseAddress(text);
    ASSERT_FALSE(address.ok()) << text;
    EXPECT_EQ(address.status().code(), absl::StatusCode::kInvalidArgument);
    EXPECT_NE(address.status().message().find("host:port"), absl::string_view::npos) << text;
  }
}

TEST(AddressTest, OtherWaysOfWritingAreAccepted) {
  const struct {
    const char* text;
    const char* parsed;
  } cases[] = {
      {" 10.0.0.1:7001 ", "10.0.0.1:7001"},
      {"10.0.0.1 : 7001\n", "10.0.0.1:7001"},
      {"127.0.0.01:07001", "127.0.0.1:7001"},
      {"Node-1.Example.org.:7", "Node-1.Example.org.:7"},
      {"n\xc3\xb6rd_1:7", "n\xc3\xb6rd_1:7"},
      {" [::1] :7", "[::1]:7"},
      {"[fe80::1%eth0.1]:7", "[fe80::1%eth0.1]:7"},
  };
  for (const auto& c : cases) {
    const absl::StatusOr<Address> address = ParseAddress(c.text);
    ASSERT_TRUE(address.ok()) << address.status();
    EXPECT_EQ(address->ToString(), c.parsed);
  }
}

TEST(AddressTest, ErrorNamesTheProblem) {
  const struct {
    const char* text;
    const char* problem;
  } cases[] = {
      {"10.0.0.2,10.0.0.3:7000", "the host contains \",\""},
      {"${NODE2}:7000", "the host contains \"$\""},
      {"10.0.0.256:7000", "not a valid IPv4 address"},
      {"node\x1b[31m:7000",
       "address \"node\\x1b[31m:7000\": the host contains a control character"},
      {"node\xc2\x9b:7000", "\"node\\xc2\\x9b:7000\": the host contains a control character"},
      {"node\xff:7000", "\"node\\xff:7000\": the host contains a control character or invalid"},
      {"*:7000", "0.0.0.0"},
      {"http://node:7000", "the host contains \":\""},
      {"[fe80::1]:7000", "needs a network interface of this machine, as in fe80::1%eth0"},
      {"[fe80::1%]:7000", "no host"},
      {"[fe80::1%eth 0]:7000", "the host contains \" \""},
      {"[2001:db8::1%eth0]:7000", "only a link-local address has a network interface"},
      {"[10.0.0.1]:7000", "not an IPv6 address"},
  };
  for (const auto& c : cases) {
    const std::string error(ParseAddress(c.text).status().message());
    EXPECT_NE(error.find(c.problem), std::string::npos) << error;
  }
}

TEST(AddressTest, LoopbackAddressesAreRecognized) {
  for (const char* text : {"127.0.0.1:1", "127.255.1.2:1", "[::1]:1", "localhost:1", "LocalHost:1",
                           "localhost.:1", "127.1:1"}) {
    EXPECT_TRUE(IsLoopback(*ParseAddress(text))) << text;
  }
  for (const char* text : {"0.0.0.0:1", "[::]:1", "128.0.0.1:1", "10.0.0.1:1", "example.org:1",
                           "localhost.example.org:1", "[::ffff:10.0.0.1]:1"}) {
    EXPECT_FALSE(IsLoopback(*ParseAddress(text))) << text;
  }
}

TEST(AddressTest, GrpcPeersWithLoopbackAddressAreRecognized) {
  for (const char* peer : {"ipv4:127.0.0.1:42", "ipv4:127.8.9.10:42", "ipv6:%5B::1%5D:42",
                           "ipv6:[::1]:42", "ipv6:[::ffff:127.0.0.1]:42"}) {
    EXPECT_TRUE(IsLoopbackConnection(peer)) << peer;
  }
  for (const char* peer :
       {"ipv4:10.0.0.1:42", "ipv4:0.0.0.0:42", "ipv6:%5Bfe80::1%5D:42", "ipv6:[::ffff:10.0.0.1]:42",
        "ipv4:localhost:42", "localhost:42", "unix:/run/socket", "127.0.0.1:42", "ipv4:", ""}) {
    EXPECT_FALSE(IsLoopbackConnection(peer)) << peer;
  }
}

TEST(SocketAddressTest, TextOfLinkLocalAddressNamesItsInterface) {
  SocketAddress address;
  ASSERT_TRUE(ToSocketAddress("fe80::1", 7, &address));
  uint32_t& interface = reinterpret_cast<sockaddr_in6*>(&address.storage)->sin6_scope_id;
  interface = if_nametoindex("lo");
  EXPECT_EQ(address.ToString(), "[fe80::1%lo]:7");
  // An interface that was removed has no name.
  interface = 2000000000;
  EXPECT_EQ(address.ToString(), "[fe80::1%2000000000]:7");
  ASSERT_TRUE(ToSocketAddress("::1", 8, &address));
  EXPECT_EQ(address.ToString(), "[::1]:8");
}

TEST(SocketAddressTest, LookupOfIpAddressReturnsItOnce) {
  std::string error;
  const std::vector<SocketAddress> found = LookUpHost("127.0.0.1", AF_UNSPEC, &error);
  ASSERT_EQ(found.size(), 1u) << error;
  EXPECT_EQ(found[0].ToString(), "127.0.0.1:0");
}

TEST(SocketAddressTest, IpAddressesOfBothVersionsAreParsedTo16Bytes) {
  using Bytes = std::array<uint8_t, 16>;
  Bytes bytes;
  ASSERT_TRUE(ParseIp("fd00::102", &bytes));
  EXPECT_EQ(bytes, (Bytes{0xfd, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 2}));
  ASSERT_TRUE(ParseIp("10.0.0.3", &bytes));
  EXPECT_EQ(bytes, (Bytes{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 10, 0, 0, 3}));
  EXPECT_FALSE(ParseIp("name", &bytes));
}

}  // namespace
}  // namespace hawser
