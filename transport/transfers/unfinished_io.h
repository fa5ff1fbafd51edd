#ifndef HAWSER_TRANSPORT_TRANSFERS_UNFINISHED_IO_H_
#define HAWSER_TRANSPORT_TRANSFERS_UNFINISHED_IO_H_

// UnfinishedIo limits what repeated transfers leave behind while a disk hangs.

#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/erase_if.h"
#include "transport/memory/content_share.h"
#include "transport/types.h"

namespace hawser {

// What a transfer has in common with its repetitions.
struct TransferSubject {
  bool operator==(const TransferSubject& other) const {
    return node == other.node && group == other.group && endpoint == other.endpoint;
  }

  NodeId node = 0;
  GroupId group = 0;
  std::string endpoint;  // Empty for a snapshot.
};

// Counts the readers and writers of files that have outlived their transfers.
//
// A call into the file system cannot be cancelled, so each of them keeps buffers, a file and
// perhaps a thread. Only their own subject is refused, because other groups can have other disks.
// Each ContentLimits has one instance. Loop thread only.
class UnfinishedIo {
 public:
  // Owns the token of one reader or writer for as long as its transfer runs.
  class User {
   public:
    User(UnfinishedIo* all, TransferSubject subject) : all_(all), subject_(std::move(subject)) {}
    ~User() {
      if (token_.use_count() > 1) all_->entries_.push_back({std::move(subject_), token_});
    }
    User(const User&) = delete;
    User& operator=(const User&) = delete;

    const ContentShare::Token* token() const { return &token_; }

   private:
    UnfinishedIo* const all_;
    TransferSubject subject_;
    const ContentShare::Token token_ = std::make_shared<char>();
  };

  // Returns the number of readers and writers, including those that have ended since Prune.
  size_t size() const { return entries_.size(); }
  void Prune() {
    EraseIf(&entries_, [](const Entry& entry) { return entry.token.expired(); });
  }
  // Returns an error if no further transfer of `subject` may begin.
  absl::Status Admit(const TransferSubject& subject) {
    Prune();
    const auto count =
        absl::c_count_if(entries_, [&](const Entry& entry) { return entry.subject == subject; });
    if (count < (subject.endpoint.empty() ? kSnapshotsMax : kCallsMax)) return absl::OkStatus();
    return absl::UnavailableError(absl::StrCat("the disk seems to hang: the files of ", count,
                                               " earlier transfers are still in use"));
  }

 private:
  static constexpr int kSnapshotsMax = 4;
  // Many calls to one endpoint can run, and end, at the same time.
  static constexpr int kCallsMax = 256;

  struct Entry {
    TransferSubject subject;
    std::weak_ptr<const void> token;
  };

  std::vector<Entry> entries_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_TRANSFERS_UNFINISHED_IO_H_
