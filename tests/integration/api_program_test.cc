// Checks with random programs that the transport uses memory, files and callbacks as promised.
//
// Each program has a seed. HAWSER_SEEDS selects other seeds than the default, for example 7 or
// 100..199:
//
//   bazel test --config=opt --test_env=HAWSER_SEEDS=100..199 //tests/integration:api_program_test

#include "tests/integration/api_program.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/check.h"
#include "tests/integration/api_program_content.h"
#include "tests/integration/api_program_faults.h"
#include "tests/integration/api_program_threads.h"
#include "tests/integration/tested_link.h"
#include "tests/support/store_at.h"
#include "transport/content_io.h"

namespace hawser {
namespace {

// Returns a new directory.
std::string MakeDirectory() {
  std::string directory = absl::StrCat(::testing::TempDir(), "/api_program.XXXXXX");
  HAWSER_CHECK(mkdtemp(directory.data()) != nullptr);
  return directory;
}

std::vector<uint32_t> Seeds() {
  const char* const text = std::getenv("HAWSER_SEEDS");
  const char* const usual = OnCard() ? "1..8" : "1..24";
  const std::vector<std::string> ends = absl::StrSplit(text == nullptr ? usual : text, "..");
  uint32_t first = 0;
  uint32_t last = 0;
  HAWSER_CHECK(absl::SimpleAtoi(ends.front(), &first) && absl::SimpleAtoi(ends.back(), &last));
  std::vector<uint32_t> seeds;
  for (uint32_t seed = first; seed <= last; ++seed) seeds.push_back(seed);
  return seeds;
}

class ApiProgramTest : public ::testing::TestWithParam<uint32_t> {
 protected:
  // A program that uses released memory ends the process, so the command is printed before.
  ApiProgramTest() {
    std::printf(
        "To run only this program: bazel test --config=opt --test_env=HAWSER_SEEDS=%u "
        "//tests/integration:api_program%s_test\n",
        GetParam(), OnCard() ? "_card" : "");
    std::fflush(stdout);
  }
};

TEST_P(ApiProgramTest, ThreadsAndCallbacksMayCallEveryMethod) { RunThreadedProgram(GetParam()); }

TEST_P(ApiProgramTest, MemoryFilesAndCallbacksAreUsedAsPromised) {
  const std::string directory = MakeDirectory();
  ApiProgram(GetParam(), directory).Run();
  std::filesystem::remove_all(directory);
}

INSTANTIATE_TEST_SUITE_P(Seeds, ApiProgramTest, ::testing::ValuesIn(Seeds()),
                         ::testing::PrintToStringParamName());

class FileFaultTest : public ::testing::TestWithParam<FileCall> {};

// Reads the file `from` and writes it to the file `to`. Returns the first error.
absl::Status CopyFile(const std::string& from, const std::string& to) {
  WorkQueue work;
  const std::unique_ptr<ContentReader> reader = ReadFile(from, work.executor());
  const std::unique_ptr<ContentWriter> writer = StoreAt(to, work.executor());
  absl::StatusOr<ContentSegment> segment = absl::UnknownError("no response");
  reader->Read([&](absl::StatusOr<ContentSegment> result) { segment = std::move(result); });
  work.RunAll();
  if (!segment.ok()) return segment.status();
  absl::Status status = absl::UnknownError("no response");
  writer->Write(segment->bytes, {}, [&](absl::Status result) { status = std::move(result); });
  work.RunAll();
  segment->hold.release(segment->hold.argument);
  if (!status.ok()) return status;
  writer->Finish([&](absl::Status result) { status = std::move(result); });
  work.RunAll();
  return status;
}

// Also shows that the faults of api_program_faults.h reach the product.
TEST_P(FileFaultTest, FailedCallIsReportedAndLeavesNoFile) {
  const std::string directory = MakeDirectory();
  const std::string from = directory + "/from";
  const std::string to = directory + "/to";
  std::ofstream(from) << "content";
  FailNext(GetParam());
  EXPECT_FALSE(CopyFile(from, to).ok());
  EXPECT_EQ(std::distance(std::filesystem::directory_iterator(directory), {}), 1);
  EXPECT_TRUE(CopyFile(from, to).ok()) << "the fault must end with the failed call";
  EXPECT_TRUE(std::filesystem::exists(to));
  std::filesystem::remove_all(directory);
}

INSTANTIATE_TEST_SUITE_P(Calls, FileFaultTest,
                         ::testing::Values(FileCall::kRead, FileCall::kWrite, FileCall::kSync,
                                           FileCall::kRename));

}  // namespace
}  // namespace hawser
