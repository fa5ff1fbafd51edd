// The writer of files.

#include <cstddef>
#include <memory>
#include <string>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/status/status.h"
#include "base/detached_thread.h"
#include "base/large_blocks.h"
#include "base/mutex.h"
#include "base/partial_file.h"
#include "transport/content_io.h"
#include "transport/memory/content_share.h"

namespace hawser {
namespace {

// Received bytes in the memory of the transport.
struct LeasedBytes {
  absl::string_view bytes;
  Lease lease;
};

// What a FileWriter has received, and the file to which it belongs.
//
// Collects ContentShare::write_bytes for one write, because a context switch for each Write costs
// more than a copy. If twice as much waits for the executor, the sender has to wait as well. Bytes
// that do not fit into the buffer are written without a copy.
//
// Each FileWriter has one instance, which the work on the executor keeps. The event loop adds
// content, and Store writes it. Store is not called again before it has returned.
class ReceivedFile {
 public:
  using Done = ContentWriter::Done;

  ReceivedFile(std::string path, FileFinished finished)
      : path_(std::move(path)), finished_(std::move(finished)) {}

  // Adds content, which ends if `end` is true. Calls `done` now or later. Returns true if the
  // executor must call Store.
  bool Add(LeasedBytes added, bool end, Done done);

  // Writes what was added, and publishes the file at the end of the content.
  void Store();
  // Ends the transfer because the executor has destroyed a call of Store.
  void OnStoreDropped() { End(absl::InternalError("the executor has dropped its work")); }

 private:
  // Appends `added` to `received_`, or moves it to `uncopied_`. Sets `status_` without memory.
  void Collect(LeasedBytes* added) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Returns true if Store has something to do.
  bool is_due() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    return ended_ || !uncopied_.bytes.empty() || received_.size() >= write_bytes_;
  }
  // Moves the content that waits to `writing_` and `*uncopied`. Returns false if there is too
  // little. Sets `*end` if this is all.
  bool Take(LeasedBytes* uncopied, bool* end);
  // Returns the `done` that waits, or null.
  Done TakeWaiting() {
    MutexLock lock(&mu_);
    return std::exchange(waiting_, nullptr);
  }
  // Passes the result to the `done` that waits, and to all later ones.
  void End(absl::Status status);

  const std::string path_;
  // The following three are used on the executor.
  FileFinished finished_;
  PartialFile file_;
  std::string writing_;

  Mutex mu_;
  std::string received_ ABSL_GUARDED_BY(mu_);    // Waits for the executor.
  LeasedBytes uncopied_ ABSL_GUARDED_BY(mu_);    // Follows `received_`.
  size_t write_bytes_ ABSL_GUARDED_BY(mu_) = 1;  // From the share of the latest Write.
  bool storing_ ABSL_GUARDED_BY(mu_) = false;    // Store was requested and has not returned.
  bool ended_ ABSL_GUARDED_BY(mu_) = false;
  absl::Status status_ ABSL_GUARDED_BY(mu_);
  Done waiting_ ABSL_GUARDED_BY(mu_);  // Of a Write that is too much, or of Finish.
};

void ReceivedFile::Collect(LeasedBytes* added) {
  write_bytes_ = ContentShare::Current().write_bytes();
  const size_t capacity = 3 * write_bytes_;
  if (received_.size() + added->bytes.size() > capacity) {
    uncopied_ = std::move(*added);
  } else if (Reserve(&received_, capacity)) {
    received_.append(added->bytes.data(), added->bytes.size());
  } else {
    status_ = absl::ResourceExhaustedError("there is no memory for the content");
  }
}

bool ReceivedFile::Add(LeasedBytes added, bool end, Done done) {
  bool must_store = false;
  absl::Status status;
  {
    MutexLock lock(&mu_);
    if (status_.ok() && !added.bytes.empty()) Collect(&added);
    status = status_;
    if (status.ok()) {
      ended_ = end;
      must_store = !storing_ && is_due();
      storing_ = storing_ || must_store;
      if (end || !uncopied_.bytes.empty() || received_.size() > 2 * write_bytes_) {
        waiting_ = std::exchange(done, nullptr);
      }
    }
  }
  if (done) std::move(done)(std::move(status));
  return must_store;
}

bool ReceivedFile::Take(LeasedBytes* uncopied, bool* end) {
  Done done;
  std::string oversized;  // Is freed without the lock.
  {
    MutexLock lock(&mu_);
    *end = ended_;
    storing_ = is_due();
    if (!storing_) return false;
    if (writing_.capacity() > 4 * write_bytes_) writing_.swap(oversized);
    writing_.clear();
    writing_.swap(received_);
    *uncopied = std::exchange(uncopied_, {});
    if (!ended_ && uncopied->bytes.empty()) done = std::exchange(waiting_, nullptr);
  }
  if (done) std::move(done)(absl::OkStatus());
  return true;
}

void ReceivedFile::Store() {
  absl::Status status;
  for (bool end = false; status.ok() && !end;) {
    LeasedBytes uncopied;
    if (!Take(&uncopied, &end)) return;
    if (!file_.is_open()) status = file_.Create(path_);
    if (status.ok()) status = file_.Write(writing_);
    if (status.ok() && !uncopied.bytes.empty()) {
      status = file_.Write(uncopied.bytes);
      if (status.ok()) TakeWaiting()(absl::OkStatus());
    }
    if (status.ok() && end) status = file_.Publish();
  }
  if (status.ok() && finished_) return std::move(finished_)(TakeWaiting());
  End(std::move(status));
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
  FileWriter(std::string path, CallExecutor executor, FileFinished finished)
      : file_(std::make_shared<ReceivedFile>(std::move(path), std::move(finished))),
        executor_(executor ? std::move(executor) : CallExecutor(DetachedThread())) {}
  // Removes the file on the executor, unless it is complete.
  ~FileWriter() override {
    executor_([file = std::move(file_)] {});
  }

  void Write(absl::string_view bytes, Lease lease, Done done) override {
    Add({bytes, std::move(lease)}, /*end=*/false, std::move(done));
  }
  void Finish(Done done) override { Add({}, /*end=*/true, std::move(done)); }

 private:
  void Add(LeasedBytes added, bool end, Done done) {
    if (!file_->Add(std::move(added), end, std::move(done))) return;
    executor_([file = file_,
               dropped = absl::MakeCleanup([file = file_] { file->OnStoreDropped(); })]() mutable {
      std::move(dropped).Cancel();
      file->Store();
    });
  }

  std::shared_ptr<ReceivedFile> file_;
  const CallExecutor executor_;
};

}  // namespace

std::unique_ptr<ContentWriter> WriteFile(std::string path, CallExecutor executor,
                                         FileFinished finished) {
  return std::make_unique<FileWriter>(std::move(path), std::move(executor), std::move(finished));
}

}  // namespace hawser
