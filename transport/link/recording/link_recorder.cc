#include "transport/link/recording/link_recorder.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "absl/base/attributes.h"
#include "base/log.h"
#include "base/mutex.h"

namespace hawser {
namespace {

constexpr std::chrono::seconds kPatience(5);
// About the size of a function that waits, without its frame.
constexpr size_t kWorkBytes = 128;

}  // namespace

// Writes the frames of one direction of one link to a file. After a failure, Write has no effect.
//
// Each frame is written at once, so the file of a process that is killed contains all frames but
// the last ones. The mark behind the last frame shows that the file is not complete.
class LinkRecorder::File {
 public:
  // `report` receives the reason if recording stops early.
  File(std::string path, uint64_t bytes_max, std::function<void(std::string)> report)
      : path_(std::move(path)), bytes_max_(bytes_max), report_(std::move(report)) {
    Open();
  }
  ~File() {
    if (fd_ >= 0 && ftruncate(fd_, static_cast<off_t>(bytes_)) != 0) GiveUp(std::strerror(errno));
    Close();
  }
  File(const File&) = delete;
  File& operator=(const File&) = delete;

  void Write(absl::string_view frame) {
    if (fd_ < 0) return;
    if (bytes_ + kRecordHeadBytes + frame.size() + kRecordingUnfinished.size() > bytes_max_) {
      report_(absl::StrCat("recording to ", path_, " stopped at the size limit: ", bytes_,
                           " bytes written"));
      return Close();
    }
    char head[kRecordHeadBytes];
    EncodeRecordHead(frame.size(), head);
    Put(absl::string_view(head, sizeof(head)), frame);
  }

  // Ends the file without making it complete.
  void Stop() {
    if (fd_ >= 0) close(std::exchange(fd_, -1));
  }

 private:
  // True if another writer has locked the file of `fd`; otherwise, locks it. The kernel removes the
  // lock when the writer has ended, even if it was killed. Recording also works on file systems
  // without locks.
  static bool IsTaken(int fd) { return flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK; }

  void Open() {
    constexpr char kTaken[] =
        "another transport writes this file; each needs a directory of its own";
    fd_ = open(path_.c_str(), O_WRONLY | O_NOFOLLOW | O_CLOEXEC);
    if (fd_ >= 0 && IsTaken(fd_)) return GiveUp(kTaken);
    // The file contains messages in plain text, so only the owner may read it. An earlier file can
    // have another mode or owner, further names, or readers, so the file is always a new one.
    if (unlink(path_.c_str()) != 0 && errno != ENOENT) return GiveUp(std::strerror(errno));
    Stop();
    fd_ = open(path_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd_ < 0) return GiveUp(errno == EEXIST ? kTaken : std::strerror(errno));
    if (IsTaken(fd_)) return GiveUp(kTaken);
    Put(kRecordingMagic, "");
  }

  // Replaces the mark at the end of the file by `head`, `body` and a new mark.
  void Put(absl::string_view head, absl::string_view body) {
    out_.clear();
    absl::StrAppend(&out_, head, body, kRecordingUnfinished);
    for (size_t done = 0; done < out_.size();) {
      const ssize_t count =
          pwrite(fd_, &out_[done], out_.size() - done, static_cast<off_t>(bytes_ + done));
      if (count < 0 && errno != EINTR) {
        const std::string why = std::strerror(errno);
        return GiveUp(RestoreMark() ? why : why + "; the file ends with a part of a frame");
      }
      if (count > 0) done += static_cast<size_t>(count);
    }
    bytes_ += head.size() + body.size();
  }

  // Removes a part of a record from the end of the file. Returns false if that is impossible. Needs
  // no space on the disk, because the mark was there before.
  bool RestoreMark() const {
    const auto end = static_cast<off_t>(bytes_);
    constexpr auto kBytes = static_cast<ssize_t>(kRecordingUnfinished.size());
    return pwrite(fd_, kRecordingUnfinished.data(), kBytes, end) == kBytes &&
           ftruncate(fd_, end + kBytes) == 0;
  }

  void GiveUp(absl::string_view why) {
    Stop();
    report_(absl::StrCat("recording to ", path_, " failed: ", why));
  }

  void Close() {
    if (fd_ >= 0 && close(std::exchange(fd_, -1)) != 0) GiveUp(std::strerror(errno));
  }

  const std::string path_;
  const uint64_t bytes_max_;
  const std::function<void(std::string)> report_;
  int fd_ = -1;
  uint64_t bytes_ = 0;  // The size without the mark.
  std::string out_;     // Reused by Put.
};

// The files of a recorder. The recorder and its thread share the instance, because a write can take
// longer than the recorder lives. Only the thread uses the methods and `links`.
struct LinkRecorder::Files {
  Files(std::string path, uint64_t bytes_max)
      : directory(std::move(path)), file_bytes_max(bytes_max) {}

  void Write(uint64_t link, const std::string& name, absl::string_view frame) {
    std::unique_ptr<File>& file = links[link][name];
    if (file == nullptr) {
      file = std::make_unique<File>(absl::StrCat(directory, "/", name), file_bytes_max,
                                    [this](std::string report) {
                                      MutexLock lock(&mu);
                                      reports.push_back(std::move(report));
                                    });
    }
    file->Write(frame);
  }

  const std::string directory;
  const uint64_t file_bytes_max;
  std::map<uint64_t, std::map<std::string, std::unique_ptr<File>>> links;
  std::atomic<size_t> waiting_bytes{0};  // The size of the frames that are not written yet.
  Mutex mu;
  std::vector<std::string> reports ABSL_GUARDED_BY(mu);  // Why recordings have stopped.
};

LinkRecorder::LinkRecorder(std::string directory, uint64_t file_bytes_max)
    : files_(new Files(std::move(directory), file_bytes_max)), thread_(new OneThread) {}

LinkRecorder::~LinkRecorder() {
  Run([](Files* files) { files->links.clear(); });
  const bool ended = thread_->Wait(kPatience);
  LogReports();
  if (ended) {
    delete thread_;
  } else {
    Log(LogLevel::kError, "the last recordings are not complete: the disk is too slow");
  }
}

void LinkRecorder::Run(absl::AnyInvocable<void(Files*) &&> work) {
  thread_->executor()(
      [files = files_, work = std::move(work)]() mutable { std::move(work)(files.get()); });
}

// The thread does not log, because the application's function for log lines may not be called after
// the transport was destroyed.
void LinkRecorder::LogReports() {
  std::vector<std::string> reports;
  {
    MutexLock lock(&files_->mu);
    reports.swap(files_->reports);
  }
  for (const std::string& report : reports) Log(LogLevel::kError, report);
}

ABSL_ATTRIBUTE_NOINLINE void LinkRecorder::OnFrame(uint64_t link, LinkKind kind,
                                                   const char* direction, absl::string_view frame) {
  LogReports();
  if (stopped_.contains(link)) return;
  if (files_->waiting_bytes.load() >= kRecordingWaitingBytesMax) {
    stopped_.insert(link);
    Log(LogLevel::kError,
        absl::StrCat("recording of link ", link, " failed: the disk is too slow"));
    return Run([link](Files* files) {
      for (auto& [name, file] : files->links[link]) file->Stop();
    });
  }
  const size_t bytes = frame.size() + kWorkBytes;
  files_->waiting_bytes.fetch_add(bytes);
  Run([link, bytes, frame = std::string(frame),
       name = absl::StrCat("link", link, "-", LinkKindName(kind), ".", direction)](Files* files) {
    files->Write(link, name, frame);
    files->waiting_bytes.fetch_sub(bytes);
  });
}

void LinkRecorder::OnEnd(uint64_t link) {
  stopped_.erase(link);
  Run([link](Files* files) { files->links.erase(link); });
}

}  // namespace hawser
