#ifndef HAWSER_TRANSPORT_CONTENT_IO_H_
#define HAWSER_TRANSPORT_CONTENT_IO_H_

// Readers and writers of content for memory, files and directories.
//
//   transport->SendSnapshot(2, group, message, hawser::ReadFile(path, executor), deadline, done);
//
//   std::unique_ptr<ContentWriter> OnSnapshot(NodeId, GroupId, const MessageView& snap) override {
//     // `snap` ends with this call, so the callback gets copies of its fields.
//     auto finished = [this, index = snap.index, log_term = snap.log_term](
//                         std::string path, ContentWriter::Done done) {
//       // This runs on the executor. If the snapshot is still needed, the Raft's thread renames
//       // the file and installs it. It then responds to its leader, and calls `done`.
//       inbox_.PushSnapshot(std::move(path), index, log_term, std::move(done));
//     };
//     return hawser::WriteNewFile(snapshot_directory, executor, finished);
//   }

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "transport/call.h"
#include "transport/content.h"
#include "transport/ownership.h"

namespace hawser {

// Returns a reader of `bytes`, which must not change until `hold` is released. Without a Hold, this
// function copies them.
std::unique_ptr<ContentReader> ReadMemory(absl::string_view bytes, Hold hold);

// Called when the content is complete. Must call `done`, now or later: the transfer succeeds if its
// argument is OkStatus.
using ContentFinished = absl::AnyInvocable<void(std::string content, ContentWriter::Done done) &&>;
using ContentStored = absl::AnyInvocable<void(std::string path, ContentWriter::Done done) &&>;

// Returns a writer that collects up to `bytes_max` bytes, and then passes them to `finished` inside
// its Finish.
std::unique_ptr<ContentWriter> WriteMemory(size_t bytes_max, ContentFinished finished);

// Returns true if the container and the machine have free memory for a buffer to grow from `bytes`
// to `new_bytes` bytes. A writer that collects content in memory asks before each segment, because
// a full container refuses no allocation, but ends the process. Looks once for every 8 MiB.
bool HasMemoryToGrow(size_t bytes, size_t new_bytes);

// Returns a reader of the regular file that is at `path` now. Apart from one stat, all work is done
// on `executor`. If that is empty, the reader has a thread of its own, so that a disk that hangs
// holds up nothing else. Before Linux 6.13, this function waits for the kernel's next tick if the
// file was written in the present one, because a further write would not change the file's time.
//
// The file must not change during the transfer: the transfer fails if its size or its time of
// modification changes. To store new content at the same path, write another file and rename it.
// That fails only a transfer that has not opened the file yet, because it waits for its receiver.
// If another thread writes the snapshots, give each one a path of its own. A rename just before
// this call would otherwise send the new file with the message of the old one.
std::unique_ptr<ContentReader> ReadFile(std::string path, CallExecutor executor);

// Returns a reader of `fd`, which it closes. Works like ReadFile.
//
// With `bytes`, reads a file, a pipe or a socket from its current offset, and succeeds only if it
// ends after exactly that many bytes. Pipes and sockets are read on a thread of the reader, which
// stops waiting for them when the transfer ends. Without `bytes`, the transfer fails unless `fd` is
// a regular file at offset 0, because nothing else proves that the content is complete.
std::unique_ptr<ContentReader> ReadDescriptor(int fd, CallExecutor executor,
                                              std::optional<uint64_t> bytes = std::nullopt);

// Called when a descriptor has ended after `bytes` bytes. Returns OkStatus if its writer has
// finished with that size. Can block, for example to wait for the exit code of a child process.
using ConfirmEnd = absl::AnyInvocable<absl::Status(uint64_t bytes)>;

// Like ReadDescriptor, for content whose size is unknown at first. The transfer succeeds only if
// `confirm` does. All work is done on a thread of the reader.
std::unique_ptr<ContentReader> ReadUntilConfirmed(int fd, ConfirmEnd confirm);

// Returns a writer that stores the content in a new file in `directory`, which only the process's
// user can read. It never replaces a file. All work is done on `executor`, or on a thread of the
// writer if that is empty.
//
// When the content is complete, the file and its name are synchronized with the disk, and `stored`
// gets its path. To install the file, rename it and synchronize its directory. To refuse it, pass
// an error to `done`. That removes what is still at the path, and so does destroying `done` without
// a call. After OkStatus, the file is the application's.
// The callbacks of several writers can overlap, and run in any order. `stored` can run after the
// transport has stopped, so what it uses must exist until that function is destroyed.
//
// The names begin with "hawser-snapshot-". A writer removes the incomplete files of processes that
// have died, but no complete ones.
std::unique_ptr<ContentWriter> WriteNewFile(std::string directory, CallExecutor executor,
                                            ContentStored stored);

// Like ReadFile, for a directory such as a checkpoint of RocksDB, with all files and directories
// below it. Their names and bytes are sent, but no owners, modes or times. The transfer fails if
// the tree has anything else, such as a symbolic link, or if it changes after this call. A hard
// link that is added or removed elsewhere is no change. This function looks at up to 128 entries,
// and leaves the others to `executor`. Before Linux 6.13, it then also waits for the next tick.
// Changes show in the times of files, which a write to an existing mapping need not set.
//
// The transfer also fails if the tree has an empty file named LOCK. RocksDB, LevelDB and Pebble
// create it when they open a directory, whose state can then be later than the snapshot's index.
std::unique_ptr<ContentReader> ReadDirectory(std::string path, CallExecutor executor);

// Like WriteNewFile, for the content of ReadDirectory: `stored` gets the path of a new directory in
// `directory`. No name that the peer sends can leave the new directory.
std::unique_ptr<ContentWriter> WriteNewDirectory(std::string directory, CallExecutor executor,
                                                 ContentStored stored);

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_CONTENT_IO_H_
