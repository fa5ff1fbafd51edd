#include "transport/content_io.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <pthread.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <filesystem>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/one_thread.h"
#include "tests/support/store_at.h"
#include "tests/support/test_directory.h"
#include "tests/support/wait_until.h"

namespace hawser {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr size_t kMiB = 1 << 20;

// Runs the work of readers and writers immediately.
void RunNow(absl::AnyInvocable<void() &&> work) { std::move(work)(); }

// Starts a read, whose result can come from another thread.
std::future<absl::StatusOr<ContentSegment>> StartRead(ContentReader* reader) {
  std::promise<absl::StatusOr<ContentSegment>> promise;
  auto future = promise.get_future();
  reader->Read([promise = std::move(promise)](absl::StatusOr<ContentSegment> result) mutable {
    promise.set_value(std::move(result));
  });
  return future;
}

absl::StatusOr<ContentSegment> ReadOnce(ContentReader* reader) { return StartRead(reader).get(); }

// Reads everything. Calls `between` after the first segment.
absl::StatusOr<std::string> ReadAll(
    std::unique_ptr<ContentReader> reader, const std::function<void()>& between = [] {}) {
  std::string content;
  while (true) {
    const absl::StatusOr<ContentSegment> segment = ReadOnce(reader.get());
    if (!segment.ok()) return segment.status();
    if (segment->bytes.empty()) return content;
    const bool is_first = content.empty();
    content.append(segment->bytes.data(), segment->bytes.size());
    if (!segment->hold.empty()) segment->hold.release(segment->hold.argument);
    if (is_first) between();
  }
}

absl::Status Write(ContentWriter* writer, absl::string_view bytes) {
  absl::Status status = absl::InternalError("no result");
  writer->Write(bytes, {}, [&](absl::Status result) { status = std::move(result); });
  return status;
}

absl::Status Finish(ContentWriter* writer) {
  absl::Status status = absl::InternalError("no result");
  writer->Finish([&](absl::Status result) { status = std::move(result); });
  return status;
}

// Finishes `writer`, whose result can come from another thread.
std::future<absl::Status> StartFinish(ContentWriter* writer) {
  std::promise<absl::Status> promise;
  std::future<absl::Status> future = promise.get_future();
  writer->Finish([promise = std::move(promise)](absl::Status status) mutable {
    promise.set_value(std::move(status));
  });
  return future;
}

// Returns the end of a pipe from which `content` can be read, and whose writer has gone.
int PipeWith(absl::string_view content) {
  int ends[2];
  EXPECT_EQ(pipe2(ends, O_CLOEXEC), 0);
  EXPECT_EQ(write(ends[1], content.data(), content.size()), static_cast<ssize_t>(content.size()));
  close(ends[1]);
  return ends[0];
}

std::string Content(size_t bytes) {
  std::string content(bytes, '\0');
  for (size_t i = 0; i < bytes; ++i) content[i] = static_cast<char>(i * i >> 9);
  return content;
}

TEST(ReadMemoryTest, MemoryIsReleasedOnceWithItsLastSegment) {
  const std::string content = Content(5 * kMiB / 2);
  int releases = 0;
  const Hold hold = {[](void* count) { ++*static_cast<int*>(count); }, &releases};
  std::unique_ptr<ContentReader> reader = ReadMemory(content, hold);
  std::vector<ContentSegment> segments;
  std::string read;
  do {
    segments.push_back(*ReadOnce(reader.get()));
    read.append(segments.back().bytes.data(), segments.back().bytes.size());
  } while (!segments.back().bytes.empty());
  EXPECT_TRUE(read == content);
  segments.pop_back();
  EXPECT_GE(segments.size(), 3u);
  reader.reset();
  for (const ContentSegment& segment : segments) {
    EXPECT_EQ(releases, 0);
    if (!segment.hold.empty()) segment.hold.release(segment.hold.argument);
  }
  EXPECT_EQ(releases, 1);
}

TEST(ReadMemoryTest, MemoryOfUnusedReaderIsReleased) {
  int releases = 0;
  const Hold hold = {[](void* count) { ++*static_cast<int*>(count); }, &releases};
  ReadMemory("content", hold).reset();
  EXPECT_EQ(releases, 1);
  EXPECT_EQ(*ReadAll(ReadMemory("", hold)), "");
  EXPECT_EQ(releases, 2);
}

class ReadFileTest : public ::testing::Test {
 protected:
  ReadFileTest() {
    directory_.Write("a", content_);
    // The time of a file has a resolution of some milliseconds.
    std::filesystem::last_write_time(
        path_, std::filesystem::last_write_time(path_) - std::chrono::hours(1));
  }
  int Open() const { return open(path_.c_str(), O_RDONLY | O_CLOEXEC); }

  const TestDirectory directory_;
  const std::string path_ = directory_.Path("a");
  const std::string content_ = Content(5 * kMiB / 2);
};

TEST_F(ReadFileTest, FileIsRead) {
  EXPECT_TRUE(*ReadAll(ReadFile(path_, &RunNow)) == content_);
  directory_.Write("empty", "");
  EXPECT_EQ(*ReadAll(ReadFile(directory_.Path("empty"), &RunNow)), "");
}

TEST_F(ReadFileTest, ChangedFileIsAnError) {
  const std::pair<const char*, std::function<void()>> changes[] = {
      {"truncated", [&] { std::filesystem::resize_file(path_, kMiB); }},
      {"extended", [&] { std::filesystem::resize_file(path_, 9 * kMiB); }},
      {"rewritten", [&] { directory_.Write("a", std::string(content_.size(), 'x')); }},
      {"replaced by a short one", [&] { directory_.Write("a", "x"); }},
  };
  for (const auto& [name, change] : changes) {
    directory_.Write("a", content_);
    std::filesystem::last_write_time(
        path_, std::filesystem::last_write_time(path_) - std::chrono::hours(1));
    const absl::StatusOr<std::string> read = ReadAll(ReadFile(path_, &RunNow), change);
    EXPECT_FALSE(read.ok()) << name;
    EXPECT_THAT(std::string(read.status().message()), HasSubstr(path_ + " was changed")) << name;
  }
}

TEST_F(ReadFileTest, FileThatIsReplacedByRenameIsReadCompletely) {
  EXPECT_TRUE(*ReadAll(ReadFile(path_, &RunNow), [&] {
    directory_.Write("b", "new");
    std::filesystem::rename(directory_.Path("b"), path_);
  }) == content_);
}

TEST_F(ReadFileTest, FileThatChangesBeforeTheFirstReadIsAnError) {
  // Only the inode tells the two files apart.
  directory_.Write("b", std::string(content_.size(), 'x'));
  std::filesystem::last_write_time(directory_.Path("b"), std::filesystem::last_write_time(path_));
  std::unique_ptr<ContentReader> replaced = ReadFile(path_, &RunNow);
  std::unique_ptr<ContentReader> opened = ReadDescriptor(Open(), &RunNow);
  std::filesystem::rename(directory_.Path("b"), path_);
  EXPECT_THAT(ReadAll(std::move(replaced)).status().ToString(), HasSubstr("transfer waited"));
  EXPECT_TRUE(*ReadAll(std::move(opened)) == content_);
  std::unique_ptr<ContentReader> rewritten = ReadDescriptor(Open(), &RunNow);
  directory_.Write("a", content_);
  EXPECT_THAT(ReadAll(std::move(rewritten)).status().ToString(), HasSubstr("transfer waited"));
}

TEST_F(ReadFileTest, DescriptorWithASizeIsReadFromItsOffset) {
  const uint64_t bytes = content_.size() - 1000;
  const int fd = Open();
  ASSERT_EQ(lseek(fd, 1000, SEEK_SET), 1000);
  const int same_file = dup(fd);
  std::string second;
  // Both descriptors share their offset.
  const absl::StatusOr<std::string> first = ReadAll(ReadDescriptor(fd, &RunNow, bytes), [&] {
    second = *ReadAll(ReadDescriptor(same_file, &RunNow, bytes));
  });
  EXPECT_TRUE(*first == content_.substr(1000));
  EXPECT_TRUE(second == content_.substr(1000));
  EXPECT_EQ(fcntl(fd, F_GETFD), -1) << "the descriptor was not closed";
}

TEST_F(ReadFileTest, InvalidDescriptorIsAnError) {
  EXPECT_FALSE(ReadAll(ReadDescriptor(-1, &RunNow)).ok());
}

TEST_F(ReadFileTest, WithoutASizeOnlyARegularFileAtItsStartIsRead) {
  const auto error = [](std::unique_ptr<ContentReader> reader) {
    return ReadAll(std::move(reader)).status().ToString();
  };
  EXPECT_THAT(error(ReadDescriptor(PipeWith("half"), &RunNow)), HasSubstr("not a regular file"));
  ASSERT_EQ(mkfifo(directory_.Path("fifo").c_str(), 0600), 0);
  EXPECT_THAT(error(ReadFile(directory_.Path("fifo"), &RunNow)), HasSubstr("not a regular file"));
  const int written = Open();
  ASSERT_GT(lseek(written, 0, SEEK_END), 0);
  EXPECT_THAT(error(ReadDescriptor(written, &RunNow)), HasSubstr("not at offset 0"));
}

TEST_F(ReadFileTest, PipeOfUnknownSizeNeedsItsConfirmation) {
  const auto confirm = [](uint64_t bytes) {
    return bytes == 7 ? absl::OkStatus() : absl::DataLossError("the writer has died");
  };
  EXPECT_EQ(*ReadAll(ReadUntilConfirmed(PipeWith("content"), confirm)), "content");
  for (const char* part : {"", "con"}) {
    EXPECT_EQ(ReadAll(ReadUntilConfirmed(PipeWith(part), confirm)).status(), confirm(0));
  }
}

TEST_F(ReadFileTest, PipeMustHaveTheAnnouncedSize) {
  const auto read = [](absl::string_view content, uint64_t announced) {
    return ReadAll(ReadDescriptor(PipeWith(content), &RunNow, announced));
  };
  EXPECT_EQ(*read("content", 7), "content");
  EXPECT_THAT(std::string(read("content", 8).status().message()),
              HasSubstr("has 7 instead of 8 bytes"));
  EXPECT_FALSE(read("content", 6).ok());
  EXPECT_FALSE(read("", 1).ok());
  EXPECT_FALSE(read("content", 0).ok());
}

TEST_F(ReadFileTest, SegmentsStateTheSizeOfTheContent) {
  const std::unique_ptr<ContentReader> file = ReadDescriptor(Open(), &RunNow);
  const std::unique_ptr<ContentReader> memory = ReadMemory(content_, {});
  for (ContentReader* const reader : {file.get(), memory.get()}) {
    const ContentSegment segment = *ReadOnce(reader);
    EXPECT_EQ(segment.total_bytes, content_.size());
    segment.hold.release(segment.hold.argument);
  }
}

TEST_F(ReadFileTest, EmptyPipeThatDoesNotBlockIsAwaited) {
  int ends[2];
  ASSERT_EQ(pipe2(ends, O_CLOEXEC | O_NONBLOCK), 0);
  std::thread writer([&] {
    for (int i = 0; i < 5; ++i) {
      EXPECT_EQ(write(ends[1], "x", 1), 1);
      WaitUntil([&] {
        int unread = 0;
        return ioctl(ends[1], FIONREAD, &unread) != 0 || unread == 0;
      });
    }
    close(ends[1]);
  });
  EXPECT_EQ(ReadAll(ReadDescriptor(ends[0], &RunNow, 5)).value_or("an error"), "xxxxx");
  writer.join();
}

TEST_F(ReadFileTest, StalledPipesDoNotOccupyTheExecutor) {
  int ends[2];
  ASSERT_EQ(pipe2(ends, O_CLOEXEC), 0);
  ASSERT_EQ(mkfifo(directory_.Path("no writer").c_str(), 0600), 0);
  OneThread thread;
  // As in a transfer, the callback keeps the reader.
  const std::shared_ptr<ContentReader> readers[] = {
      ReadDescriptor(ends[0], thread.executor(), 1),
      ReadDescriptor(open(directory_.Path("no writer").c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC),
                     thread.executor(), 1)};
  for (const std::shared_ptr<ContentReader>& reader : readers) {
    const auto cancelled = std::make_shared<std::atomic<bool>>(false);
    reader->Read([reader, cancelled](const absl::StatusOr<ContentSegment>& result) {
      *cancelled = absl::IsCancelled(result.status());
    });
    EXPECT_TRUE(*ReadAll(ReadFile(path_, thread.executor())) == content_);
    reader->OnTransferEnded();
    EXPECT_TRUE(WaitUntil([&] { return cancelled->load(); }));
  }
  close(ends[1]);
}

TEST(WriteNewFileTest, ErrorOfTheDiskIsReportedToAllLaterCalls) {
  const TestDirectory directory;
  const std::unique_ptr<ContentWriter> writer = StoreAt(directory.Path("missing/a"), &RunNow);
  Write(writer.get(), std::string(2 * kMiB, 'x')).IgnoreError();
  EXPECT_THAT(std::string(Write(writer.get(), "x").message()), HasSubstr("missing"));
  EXPECT_THAT(std::string(Finish(writer.get()).message()), HasSubstr("missing"));
}

TEST(WriteNewFileTest, FileBeyondTheLimitOfTheProcessFailsWithoutASignal) {
  const TestDirectory directory;
  const std::string content(1000, 'x');
  const std::unique_ptr<ContentWriter> writer = StoreAt(directory.Path("a"), /*executor=*/nullptr);
  rlimit usual = {};
  ASSERT_EQ(getrlimit(RLIMIT_FSIZE, &usual), 0);
  const rlimit low = {content.size() / 2, usual.rlim_max};
  ASSERT_EQ(setrlimit(RLIMIT_FSIZE, &low), 0);
  std::promise<void> written;
  writer->Write(content, {}, [&](const absl::Status&) { written.set_value(); });
  written.get_future().wait();
  const absl::Status status = StartFinish(writer.get()).get();
  ASSERT_EQ(setrlimit(RLIMIT_FSIZE, &usual), 0);
  EXPECT_THAT(std::string(status.message()), HasSubstr("File too large"));
}

// Removing a large file can take long, which the event loop must not wait for.
TEST(WriteNewFileTest, UnfinishedFileIsRemovedOnTheExecutor) {
  const TestDirectory directory;
  std::vector<absl::AnyInvocable<void() &&>> work;
  std::unique_ptr<ContentWriter> writer =
      StoreAt(directory.Path("a"), [&](auto added) { work.push_back(std::move(added)); });
  const auto run = [&] {
    for (auto& function : std::exchange(work, {})) std::move(function)();
  };
  ASSERT_TRUE(Write(writer.get(), std::string(2 * kMiB, 'x')).ok());
  run();
  writer.reset();
  EXPECT_EQ(directory.Names().size(), 1u);
  run();
  EXPECT_EQ(directory.Names().size(), 0u);
}

TEST(WriteNewFileTest, WritersOfOneDirectoryDoNotMixTheirContent) {
  const TestDirectory directory;
  const std::string first_content = Content(3 * kMiB);
  const std::string second_content(4 * kMiB, 'x');
  std::string installed;
  const auto new_writer = [&] {
    return StoreAt(directory.Path("a"), &RunNow, [&](ContentWriter::Done done) {
      installed = directory.Read("a");
      std::move(done)(absl::OkStatus());
    });
  };
  const std::unique_ptr<ContentWriter> first = new_writer();
  const std::unique_ptr<ContentWriter> second = new_writer();
  for (size_t at = 0; at < 3 * kMiB; at += kMiB) {
    ASSERT_TRUE(Write(first.get(), first_content.substr(at, kMiB)).ok());
    ASSERT_TRUE(Write(second.get(), second_content.substr(at, kMiB)).ok());
  }
  EXPECT_TRUE(Finish(first.get()).ok());
  EXPECT_TRUE(installed == first_content);
  ASSERT_TRUE(Write(second.get(), second_content.substr(3 * kMiB)).ok());
  EXPECT_TRUE(Finish(second.get()).ok());
  EXPECT_TRUE(installed == second_content);
  EXPECT_THAT(directory.Names(), ElementsAre("a"));
}

TEST(WriteNewFileTest, RefusedContentIsRemovedAndChangesNoOtherFile) {
  const TestDirectory directory;
  directory.Write("snapshot", "current");
  const std::unique_ptr<ContentWriter> writer = WriteNewFile(
      directory.Path(""), &RunNow, [&](const std::string& path, ContentWriter::Done done) {
        EXPECT_EQ(directory.Read(std::filesystem::path(path).filename()), "outdated");
        std::move(done)(absl::AbortedError("not needed"));
      });
  ASSERT_TRUE(Write(writer.get(), "outdated").ok());
  EXPECT_EQ(StartFinish(writer.get()).get(), absl::AbortedError("not needed"));
  EXPECT_THAT(directory.Names(), ElementsAre("snapshot"));
  EXPECT_EQ(directory.Read("snapshot"), "current");
}

TEST(WriteNewFileTest, DroppedDoneRemovesTheFileUnlessItWasRenamed) {
  const TestDirectory directory;
  for (const bool renames : {true, false}) {
    const std::unique_ptr<ContentWriter> writer = WriteNewFile(
        directory.Path(""), &RunNow, [&](const std::string& path, ContentWriter::Done) {
          if (renames) std::filesystem::rename(path, directory.Path("snapshot"));
        });
    ASSERT_TRUE(Write(writer.get(), "state").ok());
    EXPECT_THAT(std::string(StartFinish(writer.get()).get().message()), HasSubstr("dropped"));
    EXPECT_THAT(directory.Names(), ElementsAre("snapshot"));
  }
}

TEST(ReadPathTest, FileOrDirectoryThatAppearsAfterTheCallIsAnError) {
  const TestDirectory directory;
  std::unique_ptr<ContentReader> file = ReadFile(directory.Path("file"), &RunNow);
  std::unique_ptr<ContentReader> tree = ReadDirectory(directory.Path("tree"), &RunNow);
  directory.Write("file", "a later state");
  std::filesystem::create_directory(directory.Path("tree"));
  EXPECT_FALSE(ReadAll(std::move(file)).ok());
  EXPECT_FALSE(ReadAll(std::move(tree)).ok());
}

TEST(ReadPathTest, WriteWithAnOldTimeInALargeTreeThatWaitsIsAnError) {
  const TestDirectory directory;
  for (int i = 0; i < 300; ++i) directory.Write(std::to_string(i), "state 7");
  std::unique_ptr<ContentReader> tree = ReadDirectory(directory.Path(""), &RunNow);
  const auto time = std::filesystem::last_write_time(directory.Path("5"));
  directory.Write("5", "state 9");
  std::filesystem::last_write_time(directory.Path("5"), time - std::chrono::hours(1));
  EXPECT_TRUE(absl::IsDataLoss(ReadAll(std::move(tree)).status()));
}

TEST(WriteNewFileTest, FileThatIsBeingInstalledHoldsUpNoOtherWriter) {
  const TestDirectory directory;
  std::vector<std::pair<std::filesystem::path, ContentWriter::Done>> installing;
  for (const char* content : {"first", "second"}) {
    const std::unique_ptr<ContentWriter> writer = WriteNewFile(
        directory.Path(""), &RunNow, [&](const std::string& path, ContentWriter::Done done) {
          installing.emplace_back(path, std::move(done));
        });
    ASSERT_TRUE(Write(writer.get(), content).ok());
    writer->Finish([](const absl::Status&) {});
  }
  ASSERT_EQ(installing.size(), 2u);
  EXPECT_EQ(directory.Read(installing[0].first.filename()), "first");
  EXPECT_EQ(directory.Read(installing[1].first.filename()), "second");
  for (auto& [path, done] : installing) std::move(done)(absl::OkStatus());
}

size_t StackBytesOfThisThread() {
  pthread_attr_t attributes;
  size_t bytes = 0;
  EXPECT_EQ(pthread_getattr_np(pthread_self(), &attributes), 0);
  pthread_attr_getstacksize(&attributes, &bytes);
  pthread_attr_destroy(&attributes);
  return bytes;
}

TEST(WriteNewFileTest, CallbackHasTheStackOfAnOrdinaryThread) {
  const TestDirectory directory;
  std::atomic<size_t> bytes{0};
  const auto writer = StoreAt(directory.Path("stack"), nullptr,
                              [&](ContentWriter::Done) { bytes = StackBytesOfThisThread(); });
  writer->Finish([](const absl::Status&) {});
  ASSERT_TRUE(WaitUntil([&] { return bytes > 0; }));
  EXPECT_GE(bytes, std::async(std::launch::async, &StackBytesOfThisThread).get());
}

TEST(WriteNewFileTest, UnfinishedFileIsRemoved) {
  const TestDirectory directory;
  std::unique_ptr<ContentWriter> writer = StoreAt(directory.Path("a"), &RunNow);
  ASSERT_TRUE(Write(writer.get(), Content(2 * kMiB)).ok());
  writer.reset();
  EXPECT_THAT(directory.Names(), ElementsAre());
}

TEST(WriteNewFileTest, WriterWithoutExecutorHasAThreadOfItsOwn) {
  const TestDirectory directory;
  const std::unique_ptr<ContentWriter> writer = StoreAt(directory.Path("a"), nullptr);
  ASSERT_TRUE(Write(writer.get(), "content").ok());
  EXPECT_TRUE(StartFinish(writer.get()).get().ok());
  EXPECT_EQ(directory.Read("a"), "content");
}

TEST(WriteNewFileTest, SenderWaitsIfTooMuchIsUnwritten) {
  const TestDirectory directory;
  std::vector<absl::AnyInvocable<void() &&>> work;
  const std::unique_ptr<ContentWriter> writer =
      StoreAt(directory.Path("a"), [&](auto added) { work.push_back(std::move(added)); });
  const std::string content = Content(kMiB);
  int taken = 0;
  int written = 0;
  for (; taken == written && written < 100; ++written) {
    writer->Write(content, {}, [&](const absl::Status& status) { taken += status.ok() ? 1 : 0; });
  }
  EXPECT_LT(written, 5);
  ASSERT_EQ(work.size(), 1u);
  std::move(work[0])();
  EXPECT_EQ(taken, written);
}

// A writer of the application can pass on bytes that it has decompressed into its own buffer.
TEST(WriteNewFileTest, BytesWithoutALeaseCanChangeAfterWrite) {
  const TestDirectory directory;
  std::vector<absl::AnyInvocable<void() &&>> work;
  const std::unique_ptr<ContentWriter> writer =
      StoreAt(directory.Path("a"), [&](auto added) { work.push_back(std::move(added)); });
  std::string buffer = Content(4 * kMiB);
  writer->Write(buffer, {}, [](const absl::Status& status) { EXPECT_TRUE(status.ok()); });
  buffer.assign(buffer.size(), '-');
  ASSERT_EQ(work.size(), 1u);
  std::move(work[0])();
  writer->Finish([](const absl::Status& status) { EXPECT_TRUE(status.ok()); });
  ASSERT_EQ(work.size(), 2u);
  std::move(work[1])();
  EXPECT_TRUE(directory.Read("a") == Content(4 * kMiB));
}

// Reads, writes and releases memory on different threads, as a transport does.
TEST(WriteNewFileTest, FileIsCopiedWithThreads) {
  const TestDirectory directory;
  const std::string content = Content(20 * kMiB + 7);
  directory.Write("a", content);
  OneThread reads;
  OneThread writes;
  const std::unique_ptr<ContentReader> reader = ReadFile(directory.Path("a"), reads.executor());
  const std::unique_ptr<ContentWriter> writer = StoreAt(directory.Path("b"), writes.executor());
  Mutex mu;
  CondVar changed;
  const auto await = [&](auto start) {
    std::optional<absl::Status> status;
    start([&](absl::Status result) {
      MutexLock lock(&mu);
      status = std::move(result);
      changed.NotifyAll();
    });
    MutexLock lock(&mu);
    while (!status.has_value()) changed.Wait(&mu);
    EXPECT_TRUE(status->ok()) << *status;
  };
  while (true) {
    ContentSegment segment;
    await([&](ContentWriter::Done done) {
      reader->Read([&, done = std::move(done)](absl::StatusOr<ContentSegment> result) mutable {
        if (result.ok()) segment = *result;
        std::move(done)(result.status());
      });
    });
    if (segment.bytes.empty()) break;
    for (size_t at = 0; at < segment.bytes.size(); at += 100000) {
      await([&](ContentWriter::Done done) {
        writer->Write(segment.bytes.substr(at, 100000), {}, std::move(done));
      });
    }
    segment.hold.release(segment.hold.argument);
  }
  await([&](ContentWriter::Done done) { writer->Finish(std::move(done)); });
  EXPECT_TRUE(directory.Read("b") == content);
}

TEST(WriteNewFileTest, ExecutorThatDropsItsWorkIsAnError) {
  const TestDirectory directory;
  const auto drop = [](absl::AnyInvocable<void() &&> work) {};
  const std::unique_ptr<ContentWriter> writer = StoreAt(directory.Path("a"), drop);
  EXPECT_FALSE(Finish(writer.get()).ok());
  EXPECT_THAT(directory.Names(), ElementsAre());
}

}  // namespace
}  // namespace hawser
