#include "admin/server/permissions.h"

#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <memory>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/substitute.h"
#include "tests/support/broken_openssl.h"

namespace hawser::admin {
namespace {

constexpr char kToken[] = "0123456789abcdef-change";
constexpr char kReadToken[] = "0123456789abcdef-read";

std::string WriteToken(const std::string& name, const std::string& token, mode_t mode = 0600) {
  std::string path = absl::StrCat(testing::TempDir(), "/", name);
  unlink(path.c_str());
  std::ofstream(path) << token;
  chmod(path.c_str(), mode);
  return path;
}

Caller Local() {
  Caller caller;
  caller.peer = "ipv4:127.0.0.1:4242";
  return caller;
}

Caller LocalWith(const std::string& authorization) {
  Caller caller = Local();
  caller.authorizations = {authorization};
  return caller;
}

Caller Certified(const std::string& name) {
  Caller caller;
  caller.peer = "ipv4:10.0.0.9:4242";
  caller.has_certificate = true;
  caller.names = {name};
  return caller;
}

absl::StatusCode Change(const Permissions& permissions, const Caller& caller) {
  return permissions.MayChange(caller).code();
}
absl::StatusCode Read(const Permissions& permissions, const Caller& caller) {
  return permissions.MayRead(caller).code();
}

constexpr absl::StatusCode kOk = absl::StatusCode::kOk;
constexpr absl::StatusCode kDenied = absl::StatusCode::kPermissionDenied;
constexpr absl::StatusCode kUnauthenticated = absl::StatusCode::kUnauthenticated;

class PermissionsTest : public ::testing::Test {
 protected:
  std::unique_ptr<Permissions> Make() {
    absl::StatusOr<std::unique_ptr<Permissions>> made = Permissions::Create(options_);
    EXPECT_TRUE(made.ok()) << made.status();
    return *std::move(made);
  }
  void UseTls() {
    options_.tls_certificate_file = options_.tls_key_file = options_.tls_ca_file = "x";
  }

  AdminOptions options_;
};

TEST_F(PermissionsTest, ChangesAreDeniedWithoutTokenFileAndNames) {
  const auto permissions = Make();
  EXPECT_EQ(Read(*permissions, Local()), kOk);
  EXPECT_EQ(Change(*permissions, Local()), kDenied);
  EXPECT_EQ(Change(*permissions, LocalWith("Bearer ")), kDenied);
}

TEST_F(PermissionsTest, ChangesOnLoopbackNeedTheExactToken) {
  options_.change_token_file = WriteToken("change", absl::StrCat(kToken, "\n"));
  const auto permissions = Make();
  EXPECT_EQ(Change(*permissions, Local()), kUnauthenticated);
  EXPECT_EQ(Change(*permissions, LocalWith(absl::StrCat("Bearer ", kToken))), kOk);
  for (const std::string& wrong : {
           std::string(kToken),
           absl::StrCat("bearer ", kToken),
           absl::StrCat("Bearer ", kToken, "x"),
           absl::StrCat("Bearer ", kToken, "\n"),
           absl::StrCat("Bearer  ", kToken),
           std::string("Bearer ") + std::string(kToken).substr(1),
           std::string("Bearer "),
           std::string(),
       }) {
    EXPECT_EQ(Change(*permissions, LocalWith(wrong)), kDenied) << wrong;
  }
}

TEST_F(PermissionsTest, ShortestAndLongestTokenMatchNoOtherLength) {
  for (const size_t size : {16, 4096}) {
    const std::string token(size, 'x');
    options_.change_token_file = WriteToken("change", token);
    const auto permissions = Make();
    EXPECT_EQ(Change(*permissions, LocalWith("Bearer " + token)), kOk);
    for (const std::string& wrong : {token.substr(1), token + 'x', token + '\n', token + '\0'}) {
      EXPECT_EQ(Change(*permissions, LocalWith("Bearer " + wrong)), kDenied) << size;
    }
  }
}

TEST_F(PermissionsTest, CallerWithTwoTokensIsDenied) {
  options_.change_token_file = WriteToken("change", kToken);
  Caller caller = LocalWith(absl::StrCat("Bearer ", kToken));
  caller.authorizations.push_back(caller.authorizations[0]);
  EXPECT_EQ(Change(*Make(), caller), kDenied);
}

TEST_F(PermissionsTest, ReadTokenOnlyReadsAndChangeTokenDoesBoth) {
  options_.change_token_file = WriteToken("change", kToken);
  options_.read_token_file = WriteToken("read", kReadToken);
  const auto permissions = Make();
  EXPECT_EQ(Read(*permissions, Local()), kUnauthenticated);
  EXPECT_EQ(Read(*permissions, LocalWith(absl::StrCat("Bearer ", kReadToken))), kOk);
  EXPECT_EQ(Change(*permissions, LocalWith(absl::StrCat("Bearer ", kReadToken))), kDenied);
  EXPECT_EQ(Read(*permissions, LocalWith(absl::StrCat("Bearer ", kToken))), kOk);
}

TEST_F(PermissionsTest, PlainTextOutsideLoopbackIsDeniedDespiteValidToken) {
  options_.change_token_file = WriteToken("change", kToken);
  Caller caller = LocalWith(absl::StrCat("Bearer ", kToken));
  for (const char* peer : {"ipv4:10.0.0.9:1", "ipv6:%5Bfe80::1%5D:1", "unix:/tmp/x", ""}) {
    caller.peer = peer;
    EXPECT_EQ(Change(*Make(), caller), kDenied) << peer;
    EXPECT_EQ(Read(*Make(), caller), kDenied) << peer;
  }
}

TEST_F(PermissionsTest, ReadingOverInsecureNetworkNeedsToken) {
  options_.allow_insecure_network = true;
  options_.change_token_file = WriteToken("change", kToken);
  Caller caller;
  caller.peer = "ipv4:10.0.0.9:1";
  EXPECT_EQ(Read(*Make(), caller), kUnauthenticated);
  caller.authorizations = {absl::StrCat("Bearer ", kToken)};
  EXPECT_EQ(Read(*Make(), caller), kOk);
  EXPECT_EQ(Change(*Make(), caller), kOk);
}

TEST_F(PermissionsTest, CertificateNamedInChangersMayChange) {
  UseTls();
  options_.changers = {"hawser://orders/1", "ops.example.org"};
  const auto permissions = Make();
  EXPECT_EQ(Change(*permissions, Certified("hawser://orders/1")), kOk);
  EXPECT_EQ(Change(*permissions, Certified("ops.example.org")), kOk);
  EXPECT_EQ(Change(*permissions, Certified("hawser://orders/11")), kDenied);
  EXPECT_EQ(Change(*permissions, Certified("")), kDenied);
  EXPECT_EQ(Read(*permissions, Certified("hawser://orders/2")), kOk);
}

TEST_F(PermissionsTest, OnlyNamedCertificatesMayReadIfReadersAreSet) {
  UseTls();
  options_.readers = {"monitor.example.org"};
  options_.changers = {"ops.example.org"};
  const auto permissions = Make();
  EXPECT_EQ(Read(*permissions, Certified("monitor.example.org")), kOk);
  EXPECT_EQ(Read(*permissions, Certified("ops.example.org")), kOk);
  EXPECT_EQ(Read(*permissions, Certified("hawser://orders/2")), kDenied);
  EXPECT_EQ(Change(*permissions, Certified("monitor.example.org")), kDenied);
}

TEST_F(PermissionsTest, TlsCallerWithoutCertificateIsDenied) {
  UseTls();
  options_.changers = {"ops.example.org"};
  options_.change_token_file = WriteToken("change", kToken);
  Caller caller = LocalWith(absl::StrCat("Bearer ", kToken));
  caller.names = {"ops.example.org"};  // Not proven, because has_certificate is false.
  EXPECT_EQ(Change(*Make(), caller), kUnauthenticated);
  EXPECT_EQ(Read(*Make(), caller), kUnauthenticated);
}

void ExpectBadFile(const std::string& path, const std::string& why) {
  AdminOptions options;
  options.change_token_file = path;
  const absl::Status status = Permissions::Create(options).status();
  EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument) << path;
  EXPECT_TRUE(absl::StrContains(status.message(), why)) << status;
}

TEST(TokenFileTest, FileAccessibleToOtherUsersIsRefused) {
  for (const mode_t mode : {0644, 0604, 0660, 0601, 0610}) {
    ExpectBadFile(WriteToken("loose", kToken, mode), "chmod 0600");
  }
  EXPECT_TRUE(ReadTokenFile(WriteToken("tight", kToken, 0400)).ok());
}

TEST(TokenFileTest, OnlyRootMayLetAGroupReadTheFile) {
  for (const mode_t mode : {0440, 0640}) {
    EXPECT_EQ(ReadTokenFile(WriteToken("shared", kToken, mode)).ok(), geteuid() == 0);
  }
}

TEST(TokenFileTest, TokenIsFoundInFilesOfAllEditors) {
  for (const char* format : {"$0\n", "$0\r\n", "\xef\xbb\xbf$0\r\n", "  $0 \n\n"}) {
    const auto token = ReadTokenFile(WriteToken("edited", absl::Substitute(format, kToken)));
    ASSERT_TRUE(token.ok()) << token.status();
    EXPECT_EQ(*token, kToken);
  }
}

TEST(TokenFileTest, InvalidTokenIsRefused) {
  ExpectBadFile(WriteToken("empty", ""), "0 characters");
  ExpectBadFile(WriteToken("short", "0123456789abcde\n"), "15 characters");
  ExpectBadFile(WriteToken("long", std::string(4097, 'x')), "characters");
  ExpectBadFile(WriteToken("words", "0123456789 abcdef"), "printable");
  ExpectBadFile(WriteToken("lines", "0123456789abcdef\n0123456789abcdef\n"), "printable");
  ExpectBadFile(WriteToken("binary", std::string("0123456789abcdef\x01", 17)), "printable");
}

TEST(TokenFileTest, MissingFileDirectoryAndPipeAreRefused) {
  ExpectBadFile(absl::StrCat(testing::TempDir(), "/nowhere"), "No such file");
  ExpectBadFile(testing::TempDir(), "regular");
  const std::string pipe = absl::StrCat(testing::TempDir(), "/pipe");
  unlink(pipe.c_str());
  ASSERT_EQ(mkfifo(pipe.c_str(), 0600), 0);
  ExpectBadFile(pipe, "regular");
}

TEST_F(PermissionsTest, WrongTokenIsDeniedIfOpenSslHasNoAlgorithms) {
  const BrokenOpenSsl broken;
  options_.change_token_file = WriteToken("change", kToken);
  options_.read_token_file = WriteToken("read", kReadToken);
  const auto permissions = Make();
  EXPECT_EQ(Read(*permissions, LocalWith("Bearer 0123456789abcdef-other")), kDenied);
  EXPECT_EQ(Change(*permissions, LocalWith(absl::StrCat("Bearer ", kReadToken))), kDenied);
  EXPECT_EQ(Change(*permissions, LocalWith(absl::StrCat("Bearer ", kToken))), kOk);
}

}  // namespace
}  // namespace hawser::admin
