#include "transport/link/security/identity.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace hawser {
namespace {

CertificateNames Uris(std::vector<std::string> uris) { return {std::move(uris), {}}; }

Options Rule(const std::string& cluster_id, const std::vector<TlsIdentity>& map) {
  Options options;
  options.cluster_id = cluster_id;
  options.tls_identities = map;
  return options;
}

std::string ErrorOf(const Options& rule, const CertificateNames& names) {
  const absl::StatusOr<NodeId> node = NodeOf(rule, names);
  EXPECT_EQ(node.status().code(), absl::StatusCode::kUnauthenticated);
  return std::string(node.status().message());
}

TEST(IdentityTest, UriIdentifiesNode) {
  const Options rule = Rule("orders", {});
  EXPECT_EQ(*NodeOf(rule, Uris({"hawser://orders/7"})), 7u);
  EXPECT_EQ(*NodeOf(rule, Uris({"hawser://orders/18446744073709551615"})), ~uint64_t{0});
  EXPECT_EQ(*NodeOf(rule, Uris({IdentityUri("orders", 12)})), 12u);
}

// A machine may belong to several clusters.
TEST(IdentityTest, UrisOfOtherClustersAreIgnored) {
  const Options rule = Rule("orders", {});
  EXPECT_EQ(*NodeOf(rule, Uris({"hawser://stock/9", "spiffe://x/y", "hawser://orders/7"})), 7u);
  EXPECT_NE(ErrorOf(rule, Uris({"hawser://stock/9"})).find("hawser://stock/9"), std::string::npos);
}

TEST(IdentityTest, CertificateWithoutNamesIsRefused) {
  EXPECT_NE(ErrorOf(Rule("orders", {}), {}).find("no node of cluster \"orders\""),
            std::string::npos);
}

TEST(IdentityTest, UriWithoutValidNodeIdIsRefused) {
  const Options rule = Rule("orders", {});
  for (const char* node : {"", "0", "07", "+7", "-7", " 7", "7 ", "7/", "7?x", "0x7", "seven",
                           "18446744073709551616", "99999999999999999999999"}) {
    ErrorOf(rule, Uris({std::string("hawser://orders/") + node}));
  }
  ErrorOf(rule, Uris({std::string("hawser://orders/7\0", 18)}));
  // An invalid URI makes the certificate invalid even if another URI is valid.
  ErrorOf(rule, Uris({"hawser://orders/7", "hawser://orders/x"}));
}

TEST(IdentityTest, ClusterIdMustMatchExactly) {
  const Options rule = Rule("orders", {});
  for (const char* uri : {"hawser://Orders/7", "hawser://orders.example/7", "HAWSER://orders/7",
                          "hawser:/orders/7", "hawser://ord/7", "hawser://orders7"}) {
    ErrorOf(rule, Uris({uri}));
  }
}

TEST(IdentityTest, CertificateOfTwoNodesIsRefused) {
  const Options rule = Rule("orders", {});
  EXPECT_NE(ErrorOf(rule, Uris({"hawser://orders/7", "hawser://orders/8"})).find("several nodes"),
            std::string::npos);
  EXPECT_EQ(*NodeOf(rule, Uris({"hawser://orders/7", "hawser://orders/7"})), 7u);
}

TEST(IdentityTest, ErrorHasNoControlCharacterOfTheCertificate) {
  const Options rule = Rule("orders", {});
  for (const CertificateNames& names :
       {Uris({"x\x1b[31m"}), Uris({"hawser://orders/\x1b[31m"}), {{}, {"x\x1b[31m"}}}) {
    EXPECT_NE(ErrorOf(rule, names).find("?[31m"), std::string::npos);
  }
}

TEST(IdentityTest, MapIdentifiesNodesByUriOrDnsName) {
  const Options rule = Rule("orders", {{"db-1.example", 1}, {"spiffe://example/db-2", 2}});
  EXPECT_EQ(*NodeOf(rule, {{}, {"db-1.example"}}), 1u);
  EXPECT_EQ(*NodeOf(rule, Uris({"spiffe://example/db-2"})), 2u);
  EXPECT_EQ(*NodeOf(rule, Uris({"hawser://orders/3"})), 3u);
  ErrorOf(rule, {{}, {"db-10.example", "b-1.example", "*.example"}});
}

TEST(IdentityTest, MapAndUriMustAgree) {
  const Options rule = Rule("orders", {{"db-1.example", 1}});
  EXPECT_EQ(*NodeOf(rule, {{"hawser://orders/1"}, {"db-1.example"}}), 1u);
  ErrorOf(rule, {{"hawser://orders/2"}, {"db-1.example"}});
}

TEST(IdentityTest, IdentityIsCheckedOnlyIfRequired) {
  LinkIdentity identity;
  EXPECT_TRUE(CheckIdentity(identity, 5).ok());
  identity.required = true;
  identity.text = "why";
  EXPECT_EQ(CheckIdentity(identity, 5), absl::UnauthenticatedError("why"));
  EXPECT_FALSE(CheckIdentity(identity, 0).ok());
  identity.node = 5;
  EXPECT_TRUE(CheckIdentity(identity, 5).ok());
  EXPECT_EQ(CheckIdentity(identity, 6).message(), "the certificate is of node 5, not of node 6");
}

}  // namespace
}  // namespace hawser
