#include "tools/flags/parse_flags.h"

#include <gtest/gtest.h>

#include <fstream>

namespace hawser {
namespace {

using Words = std::vector<std::string>;

std::string WriteFile(const std::string& name, const std::string& text) {
  std::string path = testing::TempDir() + "/" + name;
  std::ofstream(path, std::ios::binary) << text;
  return path;
}

TEST(ParseFlagsTest, LinesOfFileReplaceFlag) {
  const std::string inner = WriteFile("inner", "--c=3");
  const std::string file =
      WriteFile("file", "# comment\n\n  --a=1 \n--flagfile=" + inner + "\n--b=x y\n");
  const absl::StatusOr<Words> words = ExpandFlagFiles({"program", "--flagfile=" + file, "top"});
  ASSERT_TRUE(words.ok()) << words.status();
  EXPECT_EQ(*words, (Words{"program", "--a=1", "--c=3", "--b=x y", "top"}));
}

TEST(ParseFlagsTest, FileFromWindowsIsValid) {
  const std::string file = WriteFile("windows", "\xef\xbb\xbf--a=1\r\n--b=2\r\n");
  const absl::StatusOr<Words> words = ExpandFlagFiles({"program", "-flagfile=" + file});
  ASSERT_TRUE(words.ok()) << words.status();
  EXPECT_EQ(*words, (Words{"program", "--a=1", "--b=2"}));
}

TEST(ParseFlagsTest, CarriageReturnEndsAComment) {
  const std::string file = WriteFile("returns", "# comment\r--a=1\r");
  EXPECT_EQ(ExpandFlagFiles({"program", "-flagfile=" + file}).value(), (Words{"program", "--a=1"}));
}

TEST(ParseFlagsTest, InvalidFilesAreReported) {
  EXPECT_FALSE(ExpandFlagFiles({"program", "--flagfile=/nowhere"}).ok());
  EXPECT_FALSE(ExpandFlagFiles({"program", "--flagfile=" + WriteFile("bad", "a=1")}).ok());
  const std::string endless = testing::TempDir() + "/endless";
  WriteFile("endless", "--flagfile=" + endless);
  EXPECT_FALSE(ExpandFlagFiles({"program", "--flagfile=" + endless}).ok());
}

}  // namespace
}  // namespace hawser
