#ifndef HAWSER_TRANSPORT_CONTENT_IO_H_
#define HAWSER_TRANSPORT_CONTENT_IO_H_

// Readers and writers of content for memory and files.
//
//   transport->SendSnapshot(2, group, message, hawser::ReadFile(path, executor), deadline, done);
//
//   std::unique_ptr<ContentWriter> OnSnapshot(NodeId, GroupId, const MessageView& snap) override {
//     // `snap` ends with this call, so the callback gets copies of its fields.
//     auto finished = [this, index = snap.index, log_term = snap.log_term](
//                         ContentWriter::Done done) {
//       // This runs on the executor. If the snapshot is still needed, the Raft's thread renames
//       // the file and installs it. It then responds to its leader, and calls `done`.
//       inbox_.PushSnapshot(incoming_path, index, log_term, std::move(done));
//     };
//     return hawser::WriteFile(incoming_path, executor, finished);
//   }

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/functional/any_invocable.h"
#include "absl/strings/string_view.h"
#include "transport/call.h"
#include "transport/content.h"
#include "transport/ownership.h"

namespace hawser {

// Returns a reader of `bytes`, which must not change until `hold` is released.
std::unique_ptr<ContentReader> ReadMemory(absl::string_view bytes, Hold hold);

// Called when the content is complete. Must call `done`, now or later: the transfer succeeds if its
// argument is OkStatus.
using ContentFinished = absl::AnyInvocable<void(std::string content, ContentWriter::Done done) &&>;
using FileFinished = absl::AnyInvocable<void(ContentWriter::Done done) &&>;

// Returns a writer that collects up to `bytes_max` bytes, and then passes them to `finished` on the
// thread of the event loop.
std::unique_ptr<ContentWriter> WriteMemory(size_t bytes_max, ContentFinished finished);

// Returns a reader of the file that is at `path` now. Apart from one stat, all work is done on
// `executor`. If that is empty, the reader has a thread of its own, so that a disk that hangs holds
// up nothing else.
//
// The file must not change during the transfer: the transfer fails if its size or its time of
// modification changes. To store new content at the same path, write another file and rename it.
// That fails only a transfer that has not opened the file yet, because it waits for its receiver.
// If another thread writes the snapshots, give each one a path of its own. A rename just before
// this call would otherwise send the new file with the message of the old one.
std::unique_ptr<ContentReader> ReadFile(std::string path, CallExecutor executor);

// Returns a reader of everything from the current offset of `fd`, a file or a pipe, to its end.
// Closes `fd`. Works like ReadFile. Pipes and sockets are always read on a thread of the reader,
// which stops waiting for them when the transfer ends.
//
// The end of a pipe looks the same if its writer has died. If `bytes` is set, the transfer succeeds
// only if exactly this number of bytes can be read.
std::unique_ptr<ContentReader> ReadDescriptor(int fd, CallExecutor executor,
                                              std::optional<uint64_t> bytes = std::nullopt);

// Returns a writer that creates or replaces a file. When the content is complete, the file is
// synchronized with the disk and appears at `path`. Then the writer calls `finished`, if there is
// one. All work is done on `executor`, or on a thread of the writer if that is empty.
//
// The earlier file is gone before `finished` can refuse the new one. `path` must therefore not be
// the Raft's current snapshot: to install the file, rename it and synchronize its directory.
//
// Incomplete content is in a file whose name begins with `path` + ".partial". If a process has died
// and left such a file, the next writer of `path` removes it.
//
// Several writers of a process can use the same path. They replace the file in the order in which
// their content was complete, and each waits until `finished` of the one before has returned and
// its `done` has been called or destroyed. `done` can thus call the executor of the next writer.
// A writer whose transfer ends during that wait stores nothing. One whose turn has come goes on
// even if the transport stops, so what `finished` uses must exist until that function is destroyed.
std::unique_ptr<ContentWriter> WriteFile(std::string path, CallExecutor executor,
                                         FileFinished finished = nullptr);

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_CONTENT_IO_H_
