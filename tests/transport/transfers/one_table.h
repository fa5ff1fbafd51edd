#ifndef HAWSER_TESTS_TRANSPORT_TRANSFERS_ONE_TABLE_H_
#define HAWSER_TESTS_TRANSPORT_TRANSFERS_ONE_TABLE_H_

// A test fixture with the TransferTable of one node, for which the test plays the other node.

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/log.h"
#include "tests/support/recording_raft.h"
#include "tests/support/test_messages.h"
#include "transport/transfers/transfer_table.h"

namespace hawser {

inline uint64_t ChecksumOf(absl::string_view bytes) {
  ContentChecksum checksum;
  checksum.Add(bytes);
  return checksum.value();
}

inline std::string MacOf(absl::string_view key, absl::string_view bytes) {
  const std::unique_ptr<ContentMac> mac = ContentMac::WithKey(key);
  if (mac == nullptr) return "the key is invalid";
  mac->Add(bytes);
  return mac->value();
}

inline std::string TrailerOf(uint64_t bytes, uint64_t checksum) {
  transport::v1::TransferTrailer trailer;
  trailer.set_bytes(bytes);
  trailer.set_checksum(checksum);
  return trailer.SerializeAsString();
}

inline std::string TrailerOf(absl::string_view content) {
  return TrailerOf(content.size(), ChecksumOf(content));
}

template <typename Proto>
Proto Parsed(const std::string& bytes) {
  Proto proto;
  EXPECT_TRUE(proto.ParseFromString(bytes));
  return proto;
}

// What the readers and writers of a test have done, and how they respond.
struct TestApplication {
  absl::string_view endless;  // If not empty, each Read provides these bytes at once.
  int reads = 0;
  bool writes_wait = false;  // If true, Write and Finish keep their callback.
  std::string written;
  int finishes = 0;
  int writers = 0;  // That exist.
  ContentReader::Done read;
  ContentWriter::Done write;
};

class TestReader : public ContentReader {
 public:
  explicit TestReader(TestApplication* application) : application_(application) {}
  void Read(Done done) override {
    ++application_->reads;
    if (application_->endless.empty()) {
      application_->read = std::move(done);
      return;
    }
    EXPECT_FALSE(std::exchange(inside_, true)) << "many small segments would overflow the stack";
    std::move(done)(ContentSegment{application_->endless, {}});
    inside_ = false;
  }

 private:
  TestApplication* const application_;
  bool inside_ = false;
};

class TestWriter : public ContentWriter {
 public:
  explicit TestWriter(TestApplication* application) : application_(application) {
    ++application_->writers;
  }
  ~TestWriter() override { --application_->writers; }
  void Write(absl::string_view bytes, Lease lease, Done done) override {
    application_->written.append(bytes.data(), bytes.size());
    Respond(std::move(done));
  }
  void Finish(Done done) override {
    ++application_->finishes;
    Respond(std::move(done));
  }

 private:
  void Respond(Done done) {
    if (application_->writes_wait) {
      application_->write = std::move(done);
      return;
    }
    EXPECT_FALSE(std::exchange(inside_, true)) << "many small parts would overflow the stack";
    std::move(done)(absl::OkStatus());
    inside_ = false;
  }

  TestApplication* const application_;
  bool inside_ = false;
};

// The thread of the test is the loop thread. Timers run only when the table has asked for them.
class OneTableTest : public ::testing::Test, private LoopThread, private Clock {
 protected:
  static constexpr NodeId kPeer = 2;

  // A call that the table has made.
  struct MadeCall {
    std::string name;  // From the attempt on.
    std::string request;
    CallDone done;
  };

  OneTableTest() : LoopThread(nullptr) {
    thread_id_.store(ThisThread());
    turn_.set_now(1000000 * kMs);
    Open();
  }
  void TearDown() override {
    table_->Shutdown();
    turn_.RunWorkAtEnd();
  }

  // Replaces the table with one that has the current options.
  void Open() {
    const auto call_in_bulk = [this](NodeId, absl::string_view name, absl::string_view request,
                                     Hold hold, CallDone done) {
      name.remove_prefix(name.find('/', kTransferPrefix.size()) + 1);
      calls_.push_back({std::string(name), std::string(request), std::move(done)});
      if (!hold.empty()) hold.release(hold.argument);
    };
    LoopThread* const loop = this;
    table_ = std::make_unique<TransferTable>(
        &turn_, &raft_, &endpoints_, loop, call_in_bulk, [](NodeId) { return 0; },
        [](NodeId) { return true; }, 1);
  }
  void RunFor(int64_t ms) {
    const int64_t until_ns = turn_.now_ns() + ms * kMs;
    while (turn_.next_deadline_ns() <= until_ns) {
      turn_.set_now(std::max(turn_.now_ns(), turn_.next_deadline_ns()));
      turn_.ClearDeadline();
      table_->Tick();
      turn_.RunWorkAtEnd();
    }
    turn_.set_now(until_ns);
  }
  // Completes the outstanding Read. Empty bytes end the content.
  void Provide(absl::string_view bytes, uint64_t total_bytes = 0) {
    ASSERT_TRUE(application_.read != nullptr);
    std::exchange(application_.read, nullptr)(ContentSegment{bytes, holds_.Next(), total_bytes});
  }
  // Completes the outstanding Write or Finish, and lets all further ones complete at once.
  void ResumeWriter() {
    ASSERT_TRUE(application_.write != nullptr);
    application_.writes_wait = false;
    std::exchange(application_.write, nullptr)(absl::OkStatus());
  }
  CallContent Content(bool sent, bool received) {
    CallContent content;
    if (sent) content.sent = std::make_unique<TestReader>(&application_);
    if (received) content.received = std::make_unique<TestWriter>(&application_);
    return content;
  }
  std::shared_ptr<LoopRelay> Relay() {
    return std::make_shared<LoopRelay>(static_cast<LoopThread*>(this), &turn_);
  }
  const TransportStatus& Describe() {
    status_.peers.resize(1);
    status_.peers[0].node = kPeer;
    table_->Describe(&status_);
    return status_;
  }

  std::vector<std::string> log_;
  const LogSink log_sink_ = [this](const LogLine& line) { log_.emplace_back(line.text); };
  const LogScope log_scope_{1, &log_sink_};
  HoldCounter holds_;
  TestApplication application_;
  Options options_;
  Turn turn_{&options_, this, 1, PlantedBug::kNone};
  OneThreadRaft raft_;
  Endpoints endpoints_{this, nullptr};
  std::deque<MadeCall> calls_;  // Those without a result, the oldest first.
  TransportStatus status_;
  std::unique_ptr<TransferTable> table_;

 private:
  int64_t NowNs() const override { return turn_.now_ns(); }
};

}  // namespace hawser

#endif  // HAWSER_TESTS_TRANSPORT_TRANSFERS_ONE_TABLE_H_
