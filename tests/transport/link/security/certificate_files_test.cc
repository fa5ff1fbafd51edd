#include "transport/link/security/certificate_files.h"

#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <fstream>
#include <memory>
#include <mutex>
#include <set>
#include <string>

#include "base/log.h"
#include "tests/support/test_certificates.h"
#include "tests/support/wait_until.h"

namespace hawser {
namespace {

class CertificateFilesTest : public ::testing::Test {
 protected:
  CertificateFilesTest() {
    options_.node_id = 1;
    options_.cluster_id = "test";
    options_.tuning.tls_reload_ms = 10;
    Write(ca_.IssueNode(1));
  }
  // OpenSSL frees the state of a thread only if the thread ends before the process exits.
  ~CertificateFilesTest() override {
    const std::lock_guard<std::mutex> lock(mu_);
    for (const std::string& thread : watchers_) {
      EXPECT_TRUE(WaitUntil([&] { return access(thread.c_str(), F_OK) != 0; }));
    }
  }

  void Write(const CertificateSet& set) { WriteCertificates(set, "node", &options_); }

  std::string OpenError() {
    const auto files = CertificateFiles::Open(options_);
    EXPECT_EQ(files.status().code(), absl::StatusCode::kInvalidArgument);
    return std::string(files.status().message());
  }

  // Replaces the CA file in one step.
  void ReplaceCa(const std::string& bytes) {
    const std::string next = options_.tls_ca_file + ".next";
    std::ofstream(next) << bytes;
    ASSERT_EQ(std::rename(next.c_str(), options_.tls_ca_file.c_str()), 0);
  }

  // Returns a log sink for a thread that watches files. Counts the warnings about the expiry in
  // `*warnings` unless it is nullptr.
  LogSink WatcherSink(std::atomic<int>* warnings = nullptr) {
    return [this, warnings](const LogLine& line) {
      const bool expires = line.text.find("of this node expires at") != absl::string_view::npos;
      if (expires && warnings != nullptr) ++*warnings;
      const std::lock_guard<std::mutex> lock(mu_);
      watchers_.insert("/proc/self/task/" + std::to_string(gettid()));
    };
  }

  // Returns when another node has checked its own files several times, every 10 ms.
  void AwaitSeveralChecks() {
    Options other = options_;
    other.tuning.tls_reload_ms = 10;
    other.log_sink = WatcherSink();
    WriteCertificates(ca_.IssueNode(1), "other", &other);
    const auto files = *CertificateFiles::Open(other);
    files->Watch([] {});
    for (uint64_t version = 0; version < 2; ++version) {
      std::ofstream(other.tls_ca_file, std::ios::app) << "\n";
      ASSERT_TRUE(WaitUntil([&] { return files->current()->version > version; }));
    }
  }

  std::mutex mu_;
  std::set<std::string> watchers_;  // The threads that have used a WatcherSink.
  Options options_;
  const TestCa ca_;
};

TEST_F(CertificateFilesTest, ValidFilesAreOpened) {
  const auto files = CertificateFiles::Open(options_);
  ASSERT_TRUE(files.ok()) << files.status();
  EXPECT_EQ((*files)->current()->version, 0u);
  EXPECT_EQ((*files)->current()->set.ca, ca_.pem());
}

TEST_F(CertificateFilesTest, ErrorNamesOptionOfMissingFile) {
  options_.tls_key_file += ".gone";
  const std::string error = OpenError();
  EXPECT_EQ(error.find("tls_key_file: \""), 0u) << error;
}

TEST_F(CertificateFilesTest, ErrorNamesCause) {
  const std::string path = options_.tls_key_file;
  const struct {
    std::string path;
    const char* cause;
  } cases[] = {{path + ".gone", "cannot be read: No such file or directory"},
               {path.substr(0, path.rfind('/')), "cannot be read: Is a directory"},
               {"/dev/null", "is empty"}};
  for (const auto& c : cases) {
    options_.tls_key_file = c.path;
    const std::string error = OpenError();
    EXPECT_NE(error.find(c.cause), std::string::npos) << error;
  }
}

TEST_F(CertificateFilesTest, CertificateOfAnotherNodeIsRefused) {
  Write(ca_.IssueNode(2));
  EXPECT_EQ(OpenError(), "tls_certificate_file: it is of node 2, but node_id is 1");
  Write(ca_.Issue({}));
  EXPECT_NE(OpenError().find("URI:hawser://test/1"), std::string::npos);
}

// Released programs may run with such a key, so that it must not be refused.
TEST_F(CertificateFilesTest, KeyThatEverybodyCanReadIsLogged) {
  static std::atomic<int> logged{0};
  SetLogSink([](const LogLine& line) {
    if (line.text.find("every user of this machine") != absl::string_view::npos) ++logged;
  });
  EXPECT_TRUE(CertificateFiles::Open(options_).ok());
  ASSERT_EQ(chmod(options_.tls_key_file.c_str(), 0640), 0);
  EXPECT_TRUE(CertificateFiles::Open(options_).ok());
  EXPECT_EQ(logged.load(), 0);
  ASSERT_EQ(chmod(options_.tls_key_file.c_str(), 0644), 0);
  auto files = *CertificateFiles::Open(options_);
  EXPECT_EQ(logged.load(), 1);
  // The warning is repeated when a file has changed.
  files->Watch([] {});
  std::ofstream(options_.tls_ca_file, std::ios::app) << TestCa("another CA").pem();
  EXPECT_TRUE(WaitUntil([&] { return logged.load() == 2; }));
  files->StopWatching();
  SetLogSink(nullptr);
}

TEST_F(CertificateFilesTest, SmallFilesTakeLittleMemory) {
  const auto bundle = (*CertificateFiles::Open(options_))->current();
  const CertificateSet& set = bundle->set;
  EXPECT_LT(set.certificate.capacity() + set.key.capacity() + set.ca.capacity(), 16384u);
}

TEST_F(CertificateFilesTest, ChangedFilesAreLoaded) {
  auto files = *CertificateFiles::Open(options_);
  std::atomic<int> changes{0};
  files->Watch([&] { ++changes; });
  for (int i = 1; i <= 3; ++i) {
    const CertificateSet next = TestCa().IssueNode(1);
    Write(next);
    ASSERT_TRUE(WaitUntil([&] { return changes.load() == i; }));
    EXPECT_EQ(files->current()->set.ca, next.ca);
    EXPECT_EQ(files->current()->set.key, next.key);
    EXPECT_EQ(files->current()->version, static_cast<uint64_t>(i));
  }
}

TEST_F(CertificateFilesTest, InvalidChangedFileIsLoggedAndPreviousOneStaysInUse) {
  static std::atomic<int> logged{0};
  SetLogSink([](const LogLine& line) {
    if (line.text.find("the previous ones stay in use") != absl::string_view::npos) ++logged;
  });
  auto files = *CertificateFiles::Open(options_);
  const std::string before = files->current()->set.certificate;
  std::atomic<int> changes{0};
  files->Watch([&] { ++changes; });
  CertificateRequest expired;
  expired.uris = {"hawser://test/1"};
  expired.valid_to_s = -10;
  CertificateSet key_of_another = ca_.IssueNode(1);
  key_of_another.key = ca_.IssueNode(1).key;
  for (const CertificateSet& bad : {ca_.Issue(expired), ca_.IssueNode(2), key_of_another}) {
    // The state between two of the writes may be read and refused as well.
    const uint64_t refused = files->refused();
    Write(bad);
    ASSERT_TRUE(WaitUntil([&] { return files->refused() > refused; }));
  }
  const uint64_t refused = files->refused();
  ASSERT_EQ(std::remove(options_.tls_ca_file.c_str()), 0);
  ASSERT_TRUE(WaitUntil([&] { return files->refused() > refused; }));
  EXPECT_EQ(files->current()->set.certificate, before);
  EXPECT_EQ(changes.load(), 0);
  // A valid certificate is accepted after invalid ones.
  Write(ca_.IssueNode(1));
  EXPECT_TRUE(WaitUntil([&] { return changes.load() == 1; }));
  SetLogSink(nullptr);
  EXPECT_GE(logged.load(), 4);
}

TEST_F(CertificateFilesTest, CertificateIsUsedWhenItBecomesValid) {
  options_.log_sink = WatcherSink();
  auto files = *CertificateFiles::Open(options_);
  std::atomic<int> changes{0};
  files->Watch([&] { ++changes; });
  CertificateRequest soon;
  soon.uris = {"hawser://test/1"};
  soon.valid_from_s = 2;
  const CertificateSet next = ca_.Issue(soon);
  Write(next);
  ASSERT_TRUE(WaitUntil([&] { return changes.load() == 1; }));
  EXPECT_EQ(files->current()->set.certificate, next.certificate);
  AwaitSeveralChecks();
  EXPECT_EQ(changes.load(), 1);
}

TEST_F(CertificateFilesTest, ExpiryIsLoggedInAdvanceAndWhenItHappens) {
  static std::atomic<int> expires{0};
  static std::atomic<int> expired{0};
  SetLogSink([](const LogLine& line) {
    if (line.text.find("of this node expires at") != absl::string_view::npos) ++expires;
    if (line.text.find("of this node expired at") != absl::string_view::npos) ++expired;
  });
  CertificateRequest short_lived;
  short_lived.uris = {"hawser://test/1"};
  short_lived.valid_to_s = 2;
  Write(ca_.Issue(short_lived));
  auto files = *CertificateFiles::Open(options_);
  files->Watch([] {});
  EXPECT_TRUE(WaitUntil([&] { return expired.load() == 1; }));
  SetLogSink(nullptr);
  EXPECT_EQ(expires.load(), 1);
}

TEST_F(CertificateFilesTest, FilesAreLoadedAndWarnedAboutOnceForEachChange) {
  std::atomic<int> warnings{0};
  options_.log_sink = WatcherSink(&warnings);
  auto files = *CertificateFiles::Open(options_);
  files->Watch([] {});
  for (int changes = 0; changes < 2; ++changes) {
    if (changes > 0) ReplaceCa(ca_.pem());
    // The certificate expires in an hour.
    ASSERT_TRUE(WaitUntil([&] { return warnings.load() > changes; }));
    AwaitSeveralChecks();
    EXPECT_EQ(files->current()->version, static_cast<uint64_t>(changes));
    EXPECT_EQ(warnings.load(), changes + 1);
  }
}

TEST_F(CertificateFilesTest, EachInvalidChangeIsRefusedOnce) {
  options_.log_sink = WatcherSink();
  auto files = *CertificateFiles::Open(options_);
  files->Watch([] {});
  for (uint64_t changes = 1; changes <= 2; ++changes) {
    ReplaceCa(std::string(changes, 'x'));
    ASSERT_TRUE(WaitUntil([&] { return files->refused() >= changes; }));
    AwaitSeveralChecks();
    EXPECT_EQ(files->refused(), changes);
  }
}

TEST_F(CertificateFilesTest, ChangeIsNotLoadedBeforeTlsReloadMs) {
  options_.tuning.tls_reload_ms = 3600000;
  auto files = *CertificateFiles::Open(options_);
  files->Watch([] {});
  ReplaceCa(ca_.pem());
  AwaitSeveralChecks();
  EXPECT_EQ(files->current()->version, 0u);
}

}  // namespace
}  // namespace hawser
