#ifndef HAWSER_TRANSPORT_LINK_RECORDING_LINK_RECORDER_H_
#define HAWSER_TRANSPORT_LINK_RECORDING_LINK_RECORDER_H_

// Recordings contain the frames of one direction of one link. LinkRecorder writes them, and
// RecordingReader reads them. docs/reference/recordings.md describes the format.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "absl/container/flat_hash_set.h"
#include "absl/functional/any_invocable.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/little_endian.h"
#include "base/one_thread.h"
#include "transport/types.h"

namespace hawser {

// The first bytes of a recording. Records follow until the end of the file.
inline constexpr absl::string_view kRecordingMagic = "hawser01";
// The size of a record's head, which is the u32 length of the frame. The complete frame follows.
inline constexpr size_t kRecordHeadBytes = 4;

// Follows the last record while the file is being written, and is removed when the recording is
// complete. As the length of a frame, it is larger than any file.
inline constexpr absl::string_view kRecordingUnfinished = "\xff\xff\xff\xff";

// Writes the head of a record with a frame of `frame_bytes` to `out`, which must have room for
// kRecordHeadBytes.
inline void EncodeRecordHead(size_t frame_bytes, char* out) {
  StoreLittle<uint32_t>(static_cast<uint32_t>(frame_bytes), out);
}

// Reads the frames of a recording in order. The bytes of the file must outlive the reader.
class RecordingReader {
 public:
  explicit RecordingReader(absl::string_view file) : file_(file) {
    if (absl::StartsWith(file, kRecordingMagic)) {
      at_ = kRecordingMagic.size();
    } else if (absl::StartsWith(kRecordingMagic, file)) {
      error_ = absl::StrCat("truncated: the file has only ", file.size(), " bytes");
    } else {
      error_ =
          absl::StrCat("not a recording: the file does not start with \"", kRecordingMagic, "\"");
    }
  }

  // Stores the next frame in `*frame` and returns true. Returns false at the end of the recording
  // and after an error, see error().
  bool Next(absl::string_view* frame) {
    record_at_ = at_;
    if (!error_.empty() || at_ == file_.size()) return false;
    const size_t left = file_.size() - at_;
    if (left < kRecordHeadBytes) {
      error_ = absl::StrCat("truncated: ", left, " bytes are left, a record's length takes ",
                            kRecordHeadBytes);
      return false;
    }
    if (file_.substr(at_) == kRecordingUnfinished) {
      error_ =
          "the recording is not complete: it is still being written, or its writer was killed, had "
          "an error, or reached the size limit";
      return false;
    }
    const uint32_t frame_bytes = LoadLittle<uint32_t>(file_.data() + at_);
    if (frame_bytes > left - kRecordHeadBytes) {
      error_ =
          absl::StrCat("truncated: the frame has ", frame_bytes, " bytes, but the file has only ",
                       left - kRecordHeadBytes, " bytes left");
      return false;
    }
    *frame = file_.substr(at_ + kRecordHeadBytes, frame_bytes);
    at_ += kRecordHeadBytes + frame_bytes;
    return true;
  }

  // Returns the offset of the record that the last call of Next returned or could not read.
  size_t record_at() const { return record_at_; }
  // Returns why reading stopped early, or an empty string if there was no error.
  const std::string& error() const { return error_; }

 private:
  const absl::string_view file_;
  size_t at_ = 0;
  size_t record_at_ = 0;
  std::string error_;
};

// The maximum size of a recording. Recording stops before the first frame that would exceed it.
inline constexpr uint64_t kRecordingBytesMax = uint64_t{1} << 30;
// How many bytes of frames may wait until the disk has written earlier ones.
inline constexpr size_t kRecordingWaitingBytesMax = size_t{64} << 20;

// Writes two files for each link, one per direction, into an existing directory. If writing a file
// fails or takes too long, logs the reason and stops recording. A link that resumes on a new
// connection keeps its files. Each frame is written at once, so the files of a killed process lack
// only its last moments.
//
// Each Transport with a record_directory owns one instance. Loop thread only. The files are written
// on a thread of their own, because a disk can be slow. They are complete when the recorder was
// destroyed.
class LinkRecorder {
 public:
  explicit LinkRecorder(std::string directory, uint64_t file_bytes_max = kRecordingBytesMax);
  // Waits until the files are written, but only for some seconds if the disk does not respond.
  ~LinkRecorder();
  LinkRecorder(const LinkRecorder&) = delete;
  LinkRecorder& operator=(const LinkRecorder&) = delete;

  // Records a complete frame that is sent or has been received. `link` is the number of the link
  // within the transport.
  void OnSent(uint64_t link, LinkKind kind, absl::string_view frame) {
    OnFrame(link, kind, "sent", frame);
  }
  void OnReceived(uint64_t link, LinkKind kind, absl::string_view frame) {
    OnFrame(link, kind, "received", frame);
  }
  // Completes the files of a link that has ended.
  void OnEnd(uint64_t link);

 private:
  class File;
  struct Files;

  void OnFrame(uint64_t link, LinkKind kind, const char* direction, absl::string_view frame);

  // Runs `work` on the thread.
  void Run(absl::AnyInvocable<void(Files*) &&> work);
  void LogReports();

  const std::shared_ptr<Files> files_;
  OneThread* const thread_;                // Not destroyed if a write never ends.
  absl::flat_hash_set<uint64_t> stopped_;  // Links for whose frames the disk was too slow.
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_RECORDING_LINK_RECORDER_H_
