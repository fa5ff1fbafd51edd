// Tests calls with content of the C interface.

#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "adapters/c/hawser.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/adapters/c/c_node.h"
#include "tests/adapters/c/turning_node.h"
#include "tests/support/test_directory.h"
#include "tests/support/wait_until.h"

namespace hawser {
namespace {

using ::testing::HasSubstr;

std::string Pattern(size_t bytes) {
  std::string content(bytes, '\0');
  for (size_t i = 0; i < bytes; ++i) content[i] = static_cast<char>(i % 251);
  return content;
}

// Returns a file in memory.
int FileWith(const std::string& content) {
  const int fd = memfd_create("content", MFD_CLOEXEC);
  EXPECT_EQ(pwrite(fd, content.data(), content.size(), 0), static_cast<ssize_t>(content.size()));
  return fd;
}

// What was read from a descriptor until its end or an error.
struct Content {
  std::string bytes;
  int error = 0;
};

// Reads and closes `fd`.
Content ReadAll(int fd) {
  Content content;
  std::vector<char> buffer(64 * 1024);
  ssize_t count = 0;
  while ((count = read(fd, buffer.data(), buffer.size())) > 0) {
    content.bytes.append(buffer.data(), count);
  }
  content.error = count < 0 ? errno : 0;
  close(fd);
  return content;
}

// Ends the TCP connections that this process has made to `node`.
void CutConnectionsTo(const TurningNode& node) {
  const std::string address = hawser_listen_address(node.get());
  const int port = std::stoi(address.substr(address.rfind(':') + 1));
  for (int fd = 0; fd < 1024; ++fd) {
    sockaddr_in peer = {};
    socklen_t size = sizeof peer;
    if (getpeername(fd, reinterpret_cast<sockaddr*>(&peer), &size) == 0 &&
        peer.sin_family == AF_INET && ntohs(peer.sin_port) == port) {
      shutdown(fd, SHUT_RDWR);
    }
  }
}

struct CallOptions {
  std::string endpoint = "install";
  std::string request = "request";
  int missing_bytes = 0;  // How many more bytes are confirmed than the descriptor has.
  uint32_t stall_ms = 0;
  uint32_t timeout_ms = 0;
};

// Node 1 calls node 2, which has the content endpoint "install" and the plain one "plain".
class CContentTest : public ::testing::Test {
 protected:
  CContentTest() {
    a_.Join(b_);
    EXPECT_NE(a_.Take(HAWSER_CONNECTED), "");
  }
  ~CContentTest() override { ClosePipe(); }

  // Makes a call with what `fd` contains now, and returns its id.
  static uint64_t Call(const TurningNode& from, int fd, const CallOptions& options = {}) {
    hawser_call fields = {};
    fields.record.node = 2;
    fields.tag = 77;
    fields.timeout_ms = options.timeout_ms;
    std::string record = CallRecord(HAWSER_CALL, fields, options.endpoint, options.request);
    int bytes = 0;
    EXPECT_EQ(ioctl(fd, FIONREAD, &bytes), 0);
    const uint64_t id =
        SendContent(from.get(), record.data(), fd, bytes + options.missing_bytes, options.stall_ms);
    EXPECT_EQ(PartOf<hawser_call>(record).id, id);
    return id;
  }
  // Calls hawser_start_content, and returns the id.
  static uint64_t Start(const TurningNode& from, std::string record, int fd,
                        uint32_t stall_ms = 0) {
    uint64_t id = 0;
    EXPECT_EQ(hawser_start_content(from.get(), record.data(), fd, stall_ms, &id), HAWSER_ACCEPTED);
    return id;
  }
  static std::string CallOf(const std::string& endpoint) {
    hawser_call fields = {};
    fields.record.node = 2;
    fields.tag = 77;
    return CallRecord(HAWSER_CALL, fields, endpoint, "request");
  }
  // Returns a MsgSnap for the replica `to` on node 2. Its `from` is its term.
  static std::string SnapshotOf(uint64_t to, uint64_t term = 1) {
    hawser_message message = SnapshotMessage(2);
    message.to = to;
    message.from = message.term = term;
    return {reinterpret_cast<const char*>(&message), sizeof message};
  }
  // Returns a record for each way in which content travels.
  static std::vector<std::string> AllWays() {
    return {CallOf("install"), CallOf("plain"), SnapshotOf(2)};
  }
  // Expects the response that ends the transfer `id` of node 1, and returns its data.
  std::string ExpectEnd(uint64_t id, bool successful) {
    const std::string record = a_.Take(HAWSER_RESPONSE);
    const auto response = PartOf<hawser_call>(record);
    EXPECT_EQ(response.id, id);
    EXPECT_EQ(response.status == HAWSER_CALL_OK, successful);
    EXPECT_EQ(response.record.result, successful ? 0 : HAWSER_CONTENT_LOST);
    EXPECT_EQ(hawser_finish_content(a_.get(), id, 5), -1);
    return record.empty() ? "" : DataOf(record);
  }
  // Expects that node 2 has got no content as complete.
  void ExpectNothingComplete() {
    for (std::string call; !(call = b_.Take(HAWSER_CONTENT_CALL, 0)).empty();) {
      EXPECT_FALSE(IsComplete(call, ReadAll(Open(call)).bytes.size()));
    }
    EXPECT_EQ(b_.Take(HAWSER_SNAPSHOT_FILE, 0), "");
  }
  bool IsComplete(const std::string& call, uint64_t bytes) const {
    return hawser_content_complete(b_.get(), PartOf<hawser_call>(call).id, bytes) == 1;
  }
  void Cancel(uint64_t id) const {
    hawser_call fields = {};
    fields.id = id;
    a_.Send(CallRecord(HAWSER_CANCEL, fields, "", ""));
  }
  // Returns a pipe that contains "begin", and stays open until ClosePipe.
  int OpenPipe() {
    int ends[2];
    EXPECT_EQ(pipe2(ends, O_CLOEXEC), 0);
    EXPECT_EQ(write(ends[1], "begin", 5), 5);
    pipe_ = ends[1];
    return ends[0];
  }
  void ClosePipe() {
    if (pipe_ >= 0) close(std::exchange(pipe_, -1));
  }
  int Open(const std::string& call) const {
    return hawser_open_content(b_.get(), PartOf<hawser_call>(call).id);
  }
  // Opens the content of the next call, and reads "begin".
  int OpenBegun() {
    const int fd = Open(b_.Take(HAWSER_CONTENT_CALL));
    char begin[5];
    EXPECT_EQ(read(fd, begin, sizeof begin), 5);
    return fd;
  }
  static void Respond(const TurningNode& node, const std::string& call, const std::string& data,
                      uint32_t status = HAWSER_CALL_OK) {
    auto fields = PartOf<hawser_call>(call);
    fields.status = status;
    EXPECT_EQ(node.Send(CallRecord(HAWSER_RESPONSE, fields, "", data)), HAWSER_ACCEPTED);
  }
  // Returns the data of the next response.
  static std::string ExpectResponse(TurningNode* node, uint32_t status) {
    const std::string response = node->Take(HAWSER_RESPONSE);
    EXPECT_EQ(PartOf<hawser_call>(response).tag, 77u);
    std::string data = response.empty() ? "" : DataOf(response);
    EXPECT_EQ(PartOf<hawser_call>(response).status, status) << data;
    return data;
  }

  TestDirectory directory_;
  TurningNode a_{1};
  TurningNode b_{
      2, "content_endpoints=install\nendpoints=plain\nsnapshot_directory=" + directory_.Path("")};
  int pipe_ = -1;
};

TEST_F(CContentTest, ContentAndRequestOfAnySizeArriveAndTheResponseFollowsTheInstallation) {
  for (const auto& [request_bytes, content_bytes] :
       {std::pair(0, 0), {7, 1}, {300'000, 0}, {0, 9'000'001}}) {
    CallOptions options;
    options.request = Pattern(request_bytes);
    const std::string content = Pattern(content_bytes);
    Call(a_, FileWith(content), options);
    const std::string call = b_.Take(HAWSER_CONTENT_CALL);
    ASSERT_NE(call, "");
    EXPECT_TRUE(DataOf(call) == options.request);
    const Content read = ReadAll(Open(call));
    EXPECT_EQ(read.error, 0);
    EXPECT_TRUE(read.bytes == content);
    EXPECT_EQ(Open(call), -1);
    EXPECT_THAT(directory_.Names(), ::testing::IsEmpty());
    EXPECT_EQ(a_.Take(HAWSER_RESPONSE, 0), "");
    Respond(b_, call, options.request);
    EXPECT_TRUE(ExpectResponse(&a_, HAWSER_CALL_OK) == options.request);
  }
}

TEST_F(CContentTest, ReaderThatStallsHoldsUpNoOtherCall) {
  TurningNode c(3);
  c.Join(b_);
  const std::string content = Pattern(6'000'000);
  std::vector<std::string> calls;
  for (const TurningNode* from : {&a_, &a_, &c}) {
    Call(*from, FileWith(content));
    calls.insert(calls.begin(), b_.Take(HAWSER_CONTENT_CALL));
  }
  for (const std::string& call : calls) {
    EXPECT_TRUE(ReadAll(Open(call)).bytes == content);
    Respond(b_, call, "");
    ExpectResponse(PartOf<hawser_record>(call).node == 1 ? &a_ : &c, HAWSER_CALL_OK);
  }
}

TEST_F(CContentTest, CallerSeesSmallStepsOfASlowReader) {
  Call(a_, FileWith(Pattern(8'000'000)));
  const int fd = Open(b_.Take(HAWSER_CONTENT_CALL));
  int buffered = 0;
  ASSERT_TRUE(WaitUntil([&] { return ioctl(fd, FIONREAD, &buffered) == 0 && buffered > 0; }));
  std::vector<char> step(256 * 1024);
  // The socket is filled again after each step, and not only when it is nearly empty.
  for (int i = 0; i < 8; ++i) {
    const int full = buffered;
    ASSERT_GT(read(fd, step.data(), step.size()), 0);
    ASSERT_TRUE(WaitUntil([&] {
      return ioctl(fd, FIONREAD, &buffered) == 0 && buffered > full - 128 * 1024;
    })) << i;
  }
  close(fd);
}

TEST_F(CContentTest, SameCallContinuesAfterEachLostLink) {
  const std::string content = Pattern(24'000'000);
  Call(a_, FileWith(content));
  const std::string call = b_.Take(HAWSER_CONTENT_CALL);
  const int fd = Open(call);
  std::string begin;
  std::vector<char> step(6'000'000);
  for (int i = 0; i < 2; ++i) {
    ASSERT_EQ(recv(fd, step.data(), step.size(), MSG_WAITALL), static_cast<ssize_t>(step.size()));
    begin.append(step.data(), step.size());
    CutConnectionsTo(b_);
    ASSERT_NE(a_.Take(HAWSER_DISCONNECTED), "");
    // The next step may have arrived already, and a cut during the handshake has no event.
    ASSERT_NE(a_.Take(HAWSER_CONNECTED), "");
  }
  const Content rest = ReadAll(fd);
  EXPECT_EQ(rest.error, 0);
  EXPECT_TRUE(begin + rest.bytes == content);
  Respond(b_, call, "stored");
  EXPECT_EQ(ExpectResponse(&a_, HAWSER_CALL_OK), "stored");
  EXPECT_EQ(b_.Take(HAWSER_CONTENT_CALL, 0), "");
}

TEST_F(CContentTest, ResponseArrivesIfTheLinkIsLostDuringTheInstallation) {
  Call(a_, FileWith("content"));
  const std::string call = b_.Take(HAWSER_CONTENT_CALL);
  EXPECT_EQ(ReadAll(Open(call)).bytes, "content");
  CutConnectionsTo(b_);
  Respond(b_, call, "stored");
  EXPECT_EQ(ExpectResponse(&a_, HAWSER_CALL_OK), "stored");
}

TEST_F(CContentTest, EarlyResponseEndsTheCall) {
  Call(a_, OpenPipe());
  Respond(b_, b_.Take(HAWSER_CONTENT_CALL), "old term", HAWSER_CALL_REQUEST_ERROR);
  EXPECT_EQ(ExpectResponse(&a_, HAWSER_CALL_REQUEST_ERROR), "old term");
}

TEST_F(CContentTest, CancelledContentIsAnErrorForTheReader) {
  hawser_call fields = {};
  fields.id = Call(a_, OpenPipe());
  const int fd = OpenBegun();
  a_.Send(CallRecord(HAWSER_CANCEL, fields, "", ""));
  ClosePipe();
  ExpectResponse(&a_, HAWSER_CALL_CANCELLED);
  EXPECT_EQ(ReadAll(fd).error, ECONNRESET);
}

TEST_F(CContentTest, ContentOfAnotherSizeIsAnErrorAtBothEnds) {
  CallOptions options;
  options.missing_bytes = 1;
  Call(a_, OpenPipe(), options);
  const int fd = OpenBegun();
  ClosePipe();
  EXPECT_THAT(ExpectResponse(&a_, HAWSER_CALL_CANCELLED), HasSubstr("5 instead of 6 bytes"));
  EXPECT_EQ(ReadAll(fd).error, ECONNRESET);
}

TEST_F(CContentTest, StopOfTheReceiverIsAnErrorForTheReader) {
  Call(a_, OpenPipe());
  const int fd = OpenBegun();
  b_.Stop();
  EXPECT_EQ(ReadAll(fd).error, ECONNRESET);
  a_.Stop();
  ExpectResponse(&a_, HAWSER_CALL_UNAVAILABLE);
}

TEST_F(CContentTest, SourceThatStallsEndsTheCall) {
  CallOptions options;
  options.stall_ms = 100;
  Call(a_, OpenPipe(), options);
  EXPECT_THAT(ExpectResponse(&a_, HAWSER_CALL_DEADLINE_EXCEEDED),
              HasSubstr("no content has moved"));
}

TEST_F(CContentTest, InstallationThatHangsEndsTheCall) {
  CallOptions options;
  options.timeout_ms = 100;
  Call(a_, FileWith("content"), options);
  EXPECT_THAT(ExpectResponse(&a_, HAWSER_CALL_DEADLINE_EXCEEDED), HasSubstr("has all content"));
}

TEST_F(CContentTest, ContentForPlainEndpointOrWithHugeRequestArrivesAsFileWithoutName) {
  for (const CallOptions& options : {CallOptions{"plain"}, {"install", Pattern((1 << 20) + 1)}}) {
    Call(a_, FileWith("content"), options);
    const std::string call = b_.Take(HAWSER_CONTENT_CALL);
    ASSERT_NE(call, "");
    EXPECT_TRUE(DataOf(call) == options.request);
    const int fd = Open(call);
    struct stat file = {};
    ASSERT_EQ(fstat(fd, &file), 0);
    EXPECT_TRUE(S_ISREG(file.st_mode) && file.st_nlink == 0);
    EXPECT_EQ(ReadAll(fd).bytes, "content");
    Respond(b_, call, "stored");
    EXPECT_EQ(ExpectResponse(&a_, HAWSER_CALL_OK), "stored");
  }
  Call(a_, FileWith("content"), {"missing"});
  ExpectResponse(&a_, HAWSER_CALL_UNKNOWN_ENDPOINT);
  EXPECT_THAT(directory_.Names(), ::testing::IsEmpty());
}

TEST_F(CContentTest, ProgramThatListsTheEndpointForFilesGetsCallsWithAnyName) {
  TurningNode all(
      2, "content_endpoints=\nendpoints=hawser.data\nsnapshot_directory=" + directory_.Path(""));
  TurningNode c(3);
  c.Join(all);
  for (const std::string& name : {std::string(), std::string("other"), std::string(255, 'n')}) {
    Call(c, FileWith("content"), {name});
    const std::string call = all.Take(HAWSER_CONTENT_CALL);
    ASSERT_NE(call, "");
    EXPECT_EQ(call.substr(sizeof(hawser_call), PartOf<hawser_call>(call).endpoint_bytes), name);
    Respond(all, call, "stored");
    EXPECT_EQ(ExpectResponse(&c, HAWSER_CALL_OK), "stored");
  }
}

TEST_F(CContentTest, SecondCallThroughAFileFailsAndLeavesTheFirstAlone) {
  const std::string huge = Pattern((1 << 20) + 1);
  Call(a_, OpenPipe(), {"install", huge});
  for (const CallOptions& options : {CallOptions{"plain"}, {"install", huge}}) {
    Call(a_, FileWith("content"), options);
    EXPECT_THAT(ExpectResponse(&a_, HAWSER_CALL_NOT_SENT), HasSubstr("other content"));
  }
  ClosePipe();
  EXPECT_EQ(ReadAll(Open(b_.Take(HAWSER_CONTENT_CALL))).bytes, "begin");
}

TEST_F(CContentTest, ProgramThatHandlesFileCallsItselfGetsOnlyRecordsThatItKnows) {
  TurningNode plain(2, "endpoints=hawser.data\nsnapshot_directory=" + directory_.Path(""));
  TurningNode c(3);
  c.Join(plain);
  Call(c, FileWith("content"));
  Respond(plain, plain.Take(HAWSER_CALL), "the data is missing", HAWSER_CALL_REQUEST_ERROR);
  const auto file = PartOf<hawser_message>(plain.Take(HAWSER_SNAPSHOT_FILE));
  EXPECT_EQ(file.record.group, UINT64_MAX);
  const std::string call = plain.Take(HAWSER_CALL);
  ASSERT_NE(call, "");
  EXPECT_EQ(PartOf<uint64_t>(DataOf(call)), file.index);
  EXPECT_EQ(DataOf(call).substr(8), "\7installrequest");
  Respond(plain, call, "stored");
  EXPECT_EQ(ExpectResponse(&c, HAWSER_CALL_OK), "stored");
}

TEST_F(CContentTest, OnlyFailedTransferIsReportedAsLostContent) {
  const auto result_of = [](TurningNode* node) {
    return PartOf<hawser_record>(node->Take(HAWSER_RESPONSE)).result;
  };
  for (const char* endpoint : {"install", "plain"}) {
    Call(a_, FileWith("content"), {endpoint});
    Respond(b_, b_.Take(HAWSER_CONTENT_CALL), "broken", HAWSER_CALL_SERVER_ERROR);
    EXPECT_EQ(result_of(&a_), 0) << endpoint;
  }
  for (const char* endpoint : {"install", "plain"}) {
    Call(a_, FileWith("content"), {endpoint, "request", /*missing_bytes=*/1});
    EXPECT_EQ(result_of(&a_), HAWSER_CONTENT_LOST) << endpoint;
  }
}

TEST_F(CContentTest, ProgramWithoutCallsWithContentGetsNoSnapshot) {
  const TurningNode plain(2, "snapshot_directory=" + directory_.Path(""));
  TurningNode c(3);
  c.Join(plain);
  Call(c, FileWith("content"));
  ExpectResponse(&c, HAWSER_CALL_UNKNOWN_ENDPOINT);
  EXPECT_THAT(directory_.Names(), ::testing::IsEmpty());
}

TEST_F(CContentTest, ConfirmedCallIsCompleteWithExactlyItsSize) {
  for (const char* endpoint : {"install", "plain"}) {
    for (const size_t bytes : {0, 1, 5'000'001}) {
      const uint64_t id = Start(a_, CallOf(endpoint), FileWith(Pattern(bytes)));
      EXPECT_EQ(hawser_finish_content(a_.get(), id, bytes), 0);
      const std::string call = b_.Take(HAWSER_CONTENT_CALL);
      EXPECT_TRUE(ReadAll(Open(call)).bytes == Pattern(bytes));
      EXPECT_TRUE(IsComplete(call, bytes));
      EXPECT_FALSE(IsComplete(call, bytes - 1) || IsComplete(call, bytes + 1));
      Respond(b_, call, "stored");
      EXPECT_EQ(ExpectEnd(id, true), "stored");
      EXPECT_TRUE(IsComplete(call, bytes)) << "after the response";
    }
  }
}

TEST_F(CContentTest, ConfirmationMayFollowTheEndOfThePipe) {
  const uint64_t id = Start(a_, CallOf("install"), OpenPipe());
  ClosePipe();
  const std::string call = b_.Take(HAWSER_CONTENT_CALL);
  const int fd = Open(call);
  char begin[5];
  EXPECT_EQ(read(fd, begin, sizeof begin), 5);
  EXPECT_FALSE(IsComplete(call, 5));
  EXPECT_EQ(hawser_finish_content(a_.get(), id, 5), 0);
  EXPECT_EQ(ReadAll(fd).error, 0);
  EXPECT_TRUE(IsComplete(call, 5));
}

TEST_F(CContentTest, ContentWhoseWriterDiesIsNotComplete) {
  for (const std::string& record : AllWays()) {
    const uint64_t id = Start(a_, record, OpenPipe(), /*stall_ms=*/200);
    ClosePipe();
    ExpectEnd(id, false);
    ExpectNothingComplete();
  }
}

TEST_F(CContentTest, ContentOfAnotherSizeThanConfirmedIsNotComplete) {
  for (const std::string& record : AllWays()) {
    for (const uint64_t bytes : {0, 4, 6}) {
      const uint64_t id = Start(a_, record, OpenPipe());
      EXPECT_EQ(hawser_finish_content(a_.get(), id, bytes), 0);
      ClosePipe();
      EXPECT_THAT(ExpectEnd(id, false), HasSubstr("5 instead of"));
      ExpectNothingComplete();
    }
  }
}

TEST_F(CContentTest, EachSnapshotOfAGroupHasItsOwnResponseAndCancellation) {
  const uint64_t cancelled = Start(a_, SnapshotOf(2), FileWith("never confirmed"));
  const uint64_t confirmed = Start(a_, SnapshotOf(3), FileWith("content"));
  Cancel(cancelled);
  ExpectEnd(cancelled, false);
  EXPECT_EQ(hawser_finish_content(a_.get(), confirmed, 7), 0);
  ExpectEnd(confirmed, true);
  const std::string file = b_.Take(HAWSER_SNAPSHOT_FILE);
  ASSERT_NE(file, "");
  EXPECT_EQ(PartOf<hawser_message>(file).to, 3u);
  const std::string path = file.substr(sizeof(hawser_message));
  EXPECT_EQ(ReadAll(open(path.c_str(), O_RDONLY | O_CLOEXEC)).bytes, "content");
  EXPECT_EQ(a_.Take(HAWSER_SNAPSHOT_HANDLED, 0), "");
  EXPECT_EQ(a_.Take(HAWSER_UNREACHABLE, 0), "");
}

TEST_F(CContentTest, ResumedSnapshotNamesTheSenderThatHasCompletedIt) {
  Start(a_, SnapshotOf(2, /*term=*/1), OpenPipe());
  ASSERT_TRUE(WaitUntil([&] {
    std::string state(100'000, '\0');
    hawser_describe(b_.get(), state.data(), state.size());
    return state.find("\"snapshot\"") != std::string::npos;
  }));
  TurningNode c(3);
  c.Join(b_);
  hawser_finish_content(c.get(), Start(c, SnapshotOf(2, /*term=*/3), FileWith("begin, end")), 10);
  const auto file = PartOf<hawser_message>(b_.Take(HAWSER_SNAPSHOT_FILE));
  EXPECT_EQ(file.record.node, 3u);
  EXPECT_EQ(file.from, 3u);
  EXPECT_EQ(file.term, 3u);
}

TEST_F(CContentTest, CancelledContentIsNotCompleteAndGetsNoSuccessAlthoughItsErrorIsHidden) {
  const uint64_t id = Start(a_, CallOf("install"), OpenPipe());
  const std::string call = b_.Take(HAWSER_CONTENT_CALL);
  const int fd = Open(call);
  char bytes[100];
  ASSERT_EQ(recv(fd, bytes, sizeof bytes, MSG_PEEK), 5);
  Cancel(id);
  EXPECT_EQ(recv(fd, bytes, sizeof bytes, MSG_WAITALL), 5);
  EXPECT_EQ(ReadAll(fd).bytes, "");
  EXPECT_FALSE(IsComplete(call, 5));
  EXPECT_EQ(b_.Send(CallRecord(HAWSER_RESPONSE, PartOf<hawser_call>(call), "", "stored")),
            HAWSER_CONTENT_LOST);
}

TEST_F(CContentTest, CancelledContentIsAnErrorForTheReaderWhileAChildProcessLives) {
  const uint64_t id = Call(a_, OpenPipe());
  const int fd = OpenBegun();
  const pid_t child = fork();
  if (child == 0) _exit(static_cast<int>(sleep(2 * kTimeoutMs / 1000)));
  Cancel(id);
  pollfd ended = {fd, POLLIN, 0};
  EXPECT_EQ(poll(&ended, 1, kTimeoutMs), 1);
  kill(child, SIGKILL);
  waitpid(child, nullptr, 0);
  EXPECT_EQ(ReadAll(fd).error, ECONNRESET);
}

TEST_F(CContentTest, WrongArgumentsAreRefusedAndTheDescriptorIsClosed) {
  std::string call = CallOf("install");
  std::string append = AppendRecord(2, 8);
  uint64_t id = 0;
  EXPECT_EQ(hawser_start_content(a_.get(), append.data(), OpenPipe(), 0, &id), HAWSER_MALFORMED);
  EXPECT_EQ(PartOf<hawser_record>(append).result, HAWSER_MALFORMED);
  pollfd closed = {pipe_, 0, 0};
  EXPECT_EQ(poll(&closed, 1, 0), 1);
  EXPECT_EQ(hawser_start_content(a_.get(), nullptr, FileWith(""), 0, &id), HAWSER_MALFORMED);
  EXPECT_EQ(hawser_start_content(a_.get(), call.data(), -1, 0, &id), HAWSER_MALFORMED);
  EXPECT_EQ(hawser_start_content(a_.get(), call.data(), FileWith(""), 0, nullptr),
            HAWSER_MALFORMED);
  EXPECT_EQ(hawser_start_content(nullptr, call.data(), FileWith(""), 0, &id), HAWSER_STOPPED);
  EXPECT_EQ(hawser_finish_content(a_.get(), /*id=*/12345, 0), -1);
  EXPECT_EQ(hawser_finish_content(nullptr, 1, 0), -1);
  EXPECT_EQ(hawser_open_content(a_.get(), 1), -1);
  EXPECT_EQ(hawser_open_content(nullptr, 1), -1);
  EXPECT_EQ(hawser_content_complete(a_.get(), 1, 0), 0);
  EXPECT_EQ(hawser_content_complete(nullptr, 1, 0), 0);
}

}  // namespace
}  // namespace hawser
