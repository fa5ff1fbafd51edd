#ifndef HAWSER_TESTS_SUPPORT_STORE_AT_H_
#define HAWSER_TESTS_SUPPORT_STORE_AT_H_

// A writer that installs its content as an application would.

#include <filesystem>
#include <memory>
#include <string>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "transport/content_io.h"

namespace hawser {

// Returns a WriteNewFile whose callback renames the file to `path`. It then calls `installed`, or
// reports success if that is null.
inline std::unique_ptr<ContentWriter> StoreAt(
    const std::filesystem::path& path, CallExecutor executor,
    absl::AnyInvocable<void(ContentWriter::Done) &&> installed = nullptr) {
  return WriteNewFile(path.parent_path(), std::move(executor),
                      [path, installed = std::move(installed)](const std::string& stored,
                                                               ContentWriter::Done done) mutable {
                        std::filesystem::rename(stored, path);
                        if (installed) return std::move(installed)(std::move(done));
                        std::move(done)(absl::OkStatus());
                      });
}

}  // namespace hawser

#endif  // HAWSER_TESTS_SUPPORT_STORE_AT_H_
