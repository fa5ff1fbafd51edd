#include "tests/integration/api_program_transfer.h"

#include <gtest/gtest.h>

#include <cerrno>
#include <filesystem>
#include <fstream>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/check.h"
#include "tests/integration/api_program_content.h"
#include "transport/content_io.h"

namespace hawser {
namespace {

// Returns nothing if the process has no descriptor for the file.
std::optional<std::string> ReadAll(const std::string& path) {
  std::string bytes(std::filesystem::file_size(path), '\0');
  std::ifstream file(path, std::ios::binary);
  if (!file.is_open() && errno == EMFILE) return std::nullopt;
  file.read(bytes.data(), static_cast<long>(bytes.size()));
  return bytes;
}

}  // namespace

std::string TransferPlan::ToRequest() const {
  return absl::StrCat(number, " ", content, " ", bytes, " ", choice);
}

TransferPlan TransferPlan::FromRequest(absl::string_view request) {
  const std::vector<absl::string_view> words = absl::StrSplit(request, ' ');
  TransferPlan plan;
  HAWSER_CHECK(words.size() == 4 && absl::SimpleAtoi(words[0], &plan.number) &&
               absl::SimpleAtoi(words[1], &plan.content) &&
               absl::SimpleAtoi(words[2], &plan.bytes) && absl::SimpleAtoi(words[3], &plan.choice));
  return plan;
}

TransferMaker::TransferMaker(std::string directory, CallExecutor executor)
    : directory_(std::move(directory)), executor_(std::move(executor)) {
  for (uint32_t content = 0; content < kFiles; ++content) {
    std::ofstream(FilePath(content), std::ios::binary) << TestContent(content, FileBytes(content));
  }
}

std::string TransferMaker::FilePath(uint32_t content) const {
  return absl::StrCat(directory_, "/source", content);
}

uint32_t TransferMaker::NewNumber() {
  stored_.emplace_back(0);
  return static_cast<uint32_t>(stored_.size() - 1);
}

HeldMemory* TransferMaker::Memory(absl::string_view content) {
  return &memory_.emplace_back(content);
}

std::unique_ptr<ContentReader> TransferMaker::Reader(const TransferPlan& plan) {
  if (plan.content < kFiles && plan.bytes == FileBytes(plan.content)) {
    return ReadFile(FilePath(plan.content), executor_);
  }
  if (plan.choice % 4 == 0) return ReadOnExecutor(plan.ExpectedContent(), executor_);
  HeldMemory* const memory = Memory(plan.ExpectedContent());
  return ReadMemory(memory->bytes(), memory->hold());
}

std::unique_ptr<ContentWriter> TransferMaker::Writer(const TransferPlan& plan, NodeId node) {
  const absl::string_view expected = plan.ExpectedContent();
  std::atomic<int>* const stored = &stored_[plan.number];
  const uint32_t choice = plan.choice / 4 + static_cast<uint32_t>(node);
  if (choice % 6 == 0) {
    return WriteOnExecutor(expected, executor_, [stored] { ++*stored; });
  }
  if (choice % 6 == 1) {
    return WriteMemory(kTestContentBytesMax,
                       [=](const std::string& content, ContentWriter::Done done) {
                         EXPECT_TRUE(content == expected) << "other content was stored in memory";
                         ++*stored;
                         std::move(done)(absl::OkStatus());
                       });
  }
  return WriteNewFile(directory_, executor_,
                      [=](const std::string& path, ContentWriter::Done done) {
                        const std::optional<std::string> content = ReadAll(path);
                        unlink(path.c_str());
                        if (!content) {
                          return std::move(done)(absl::ResourceExhaustedError("no descriptor"));
                        }
                        EXPECT_TRUE(content == expected)
                            << path << " has " << content->size() << " bytes instead of "
                            << expected.size() << ", or other bytes";
                        ++*stored;
                        std::move(done)(absl::OkStatus());
                      });
}

void TransferMaker::CheckLeftovers() const {
  for (size_t i = 0; i < memory_.size(); ++i) {
    EXPECT_EQ(memory_[i].releases(), 1) << "Hold " << i << " with " << memory_[i].bytes().size()
                                        << " bytes was not released exactly once";
  }
  for (const auto& entry : std::filesystem::directory_iterator(directory_)) {
    const std::string name = entry.path().filename();
    EXPECT_EQ(name.find("hawser-snapshot"), std::string::npos) << name << " was not removed";
  }
}

}  // namespace hawser
