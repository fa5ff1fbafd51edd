// The writer of files and directories.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/called_once.h"
#include "base/check.h"
#include "base/detached_thread.h"
#include "base/directory_archive.h"
#include "base/large_blocks.h"
#include "base/mutex.h"
#include "base/partial_file.h"
#include "base/released_by_call.h"
#include "transport/content_io.h"
#include "transport/memory/content_share.h"

namespace hawser {
namespace {

// Returns a replacement for `done` that removes the file at `path` unless the application takes it.
ContentWriter::Done RemoveIfRefused(std::string path, ContentWriter::Done done) {
  auto respond = [path = std::move(path), done = std::move(done)](absl::Status status) mutable {
    if (status.ok()) return std::exchange(done, nullptr)(std::move(status));
    // Removing a large file is slow, and the application's executor may have gone.
    DetachedThread()([path, done = std::exchange(done, nullptr), status]() mutable {
      RemoveTree(path);
      std::move(done)(std::move(status));
    });
  };
  return CalledOnce<absl::Status>(
      std::move(respond), absl::InternalError("the application has dropped the function `done`"));
}

// What a FileWriter has received, and the file to which it belongs.
//
// Collects ContentShare::write_bytes for one write, because a context switch for each Write costs
// more than a copy. If twice as much waits for the executor, the sender has to wait as well.
//
// Each FileWriter has one instance, which the work on the executor keeps. The event loop adds
// content, and Store writes it. Store is not called again before it has returned.
class ReceivedFile {
 public:
  using Done = ContentWriter::Done;

  ReceivedFile(PartialFile::Kind kind, std::string directory, ContentStored stored)
      : directory_(std::move(directory)), stored_(std::move(stored)), file_(kind) {}

  // Adds content, which ends if `end` is true. Calls `done` now or later. Returns true if the
  // executor must call Store.
  bool Add(absl::string_view bytes, bool end, Done done);

  // Writes what was added, and publishes the file at the end of the content.
  void Store();
  // Ends the transfer because the executor has destroyed a call of Store.
  void OnStoreDropped() { End(absl::InternalError("the executor has dropped its work")); }
  // Implements ContentWriter::StepsDone. Can be called on any thread, also during Store.
  uint64_t StepsDone() const { return file_.steps_done(); }

 private:
  // Appends `bytes` to `received_`. Sets `status_` if there is no memory.
  void Collect(absl::string_view bytes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Moves the content that waits to `writing_`. Returns false if there is too little. Sets `*end`
  // if this is all.
  bool Take(bool* end);
  // Passes the result to the `done` that waits, and to all later ones.
  void End(absl::Status status);

  ContentShare::Token token_ ABSL_GUARDED_BY(mu_);  // Outlasts `file_`, whose removal can hang.
  const std::string directory_;
  // The following three are used on the executor.
  ContentStored stored_;
  PartialFile file_;
  std::string writing_;

  Mutex mu_;
  std::string received_ ABSL_GUARDED_BY(mu_);    // Waits for the executor.
  size_t write_bytes_ ABSL_GUARDED_BY(mu_) = 1;  // From the share of the latest Write.
  bool storing_ ABSL_GUARDED_BY(mu_) = false;    // Store was requested and has not returned.
  bool ended_ ABSL_GUARDED_BY(mu_) = false;
  absl::Status status_ ABSL_GUARDED_BY(mu_);
  Done waiting_ ABSL_GUARDED_BY(mu_);  // Of a Write that is too much, or of Finish.
};

void ReceivedFile::Collect(absl::string_view bytes) {
  write_bytes_ = ContentShare::Current().write_bytes();
  if (Reserve(&received_, std::max(3 * write_bytes_, received_.size() + bytes.size()))) {
    received_.append(bytes.data(), bytes.size());
  } else {
    status_ = absl::ResourceExhaustedError("there is no memory for the content");
  }
}

bool ReceivedFile::Add(absl::string_view bytes, bool end, Done done) {
  bool must_store = false;
  absl::Status status;
  {
    MutexLock lock(&mu_);
    if (token_ == nullptr) token_ = ContentShare::CurrentToken();
    if (status_.ok() && !bytes.empty()) Collect(bytes);
    status = status_;
    if (status.ok()) {
      ended_ = end;
      must_store = !storing_ && (end || received_.size() >= write_bytes_);
      storing_ = storing_ || must_store;
      if (end || received_.size() > 2 * write_bytes_) waiting_ = std::exchange(done, nullptr);
    }
  }
  if (done) std::move(done)(std::move(status));
  return must_store;
}

bool ReceivedFile::Take(bool* end) {
  Done done;
  std::string oversized;  // Is freed without the lock.
  {
    MutexLock lock(&mu_);
    *end = ended_;
    storing_ = ended_ || received_.size() >= write_bytes_;
    if (!storing_) return false;
    if (writing_.capacity() > 4 * write_bytes_) writing_.swap(oversized);
    writing_.clear();
    writing_.swap(received_);
    if (!ended_) done = std::exchange(waiting_, nullptr);
  }
  if (done) std::move(done)(absl::OkStatus());
  return true;
}

void ReceivedFile::Store() {
  for (bool end = false; !end;) {
    if (!Take(&end)) return;
    absl::Status status = file_.is_open() ? absl::OkStatus() : file_.Create(directory_);
    if (status.ok()) status = file_.Write(writing_);
    if (!status.ok()) return End(std::move(status));
  }
  const absl::StatusOr<std::string> path = file_.Publish();
  if (!path.ok()) return End(path.status());
  Done done;
  {
    MutexLock lock(&mu_);
    done = std::exchange(waiting_, nullptr);
  }
  std::move(stored_)(*path, RemoveIfRefused(*path, std::move(done)));
  // A published file needs no further I/O, however long the application keeps its writer.
  MutexLock lock(&mu_);
  token_ = nullptr;
}

void ReceivedFile::End(absl::Status status) {
  Done done;
  {
    MutexLock lock(&mu_);
    status_ = status;
    done = std::exchange(waiting_, nullptr);
  }
  if (done) std::move(done)(std::move(status));
}

class FileWriter final : public ContentWriter {
 public:
  FileWriter(PartialFile::Kind kind, std::string directory, CallExecutor executor,
             ContentStored stored)
      : file_(std::make_shared<ReceivedFile>(kind, std::move(directory), std::move(stored))),
        executor_(executor ? std::move(executor) : CallExecutor(DetachedThread())) {}
  // Removes the file on the executor, unless it is complete.
  ~FileWriter() override {
    executor_(ReleasedByCall([file = std::move(file_)] {}));
  }

  void Write(absl::string_view bytes, Lease /*lease*/, Done done) override {
    if (file_->Add(bytes, /*end=*/false, std::move(done))) StartStoring();
  }
  void Finish(Done done) override {
    if (file_->Add({}, /*end=*/true, std::move(done))) StartStoring();
  }
  uint64_t StepsDone() const override { return file_->StepsDone(); }

 private:
  void StartStoring() {
    auto store = CalledOnce<bool>(
        [file = file_](bool runs) { runs ? file->Store() : file->OnStoreDropped(); }, false);
    executor_(ReleasedByCall([store = std::move(store)]() mutable { std::move(store)(true); }));
  }

  std::shared_ptr<ReceivedFile> file_;
  const CallExecutor executor_;
};

}  // namespace

std::unique_ptr<ContentWriter> WriteNewFile(std::string directory, CallExecutor executor,
                                            ContentStored stored) {
  HAWSER_CHECK(stored != nullptr);
  return std::make_unique<FileWriter>(PartialFile::Kind::kFile, std::move(directory),
                                      std::move(executor), std::move(stored));
}

std::unique_ptr<ContentWriter> WriteNewDirectory(std::string directory, CallExecutor executor,
                                                 ContentStored stored) {
  HAWSER_CHECK(stored != nullptr);
  return std::make_unique<FileWriter>(PartialFile::Kind::kDirectory, std::move(directory),
                                      std::move(executor), std::move(stored));
}

}  // namespace hawser
