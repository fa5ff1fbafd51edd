#include "base/partial_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <string>

#include "tests/support/test_directory.h"

namespace hawser {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::SizeIs;

// Publishes `file`, and returns its name.
std::string Publish(PartialFile* file) {
  return std::filesystem::path(file->Publish().value()).filename();
}

TEST(PartialFileTest, PrivateFileGetsItsNameWhenItIsPublished) {
  const TestDirectory directory;
  PartialFile file;
  ASSERT_TRUE(file.Create(directory.Path("")).ok());
  ASSERT_TRUE(file.Write("new").ok());
  EXPECT_THAT(directory.Names(), ElementsAre(HasSubstr(".partial")));
  const std::string name = Publish(&file);
  EXPECT_FALSE(file.is_open());
  EXPECT_EQ(directory.Read(name), "new");
  EXPECT_THAT(directory.Names(), ElementsAre(name));
  EXPECT_EQ(std::filesystem::status(directory.Path(name)).permissions(),
            std::filesystem::perms::owner_read | std::filesystem::perms::owner_write);
}

TEST(PartialFileTest, UnpublishedFileIsRemoved) {
  const TestDirectory directory;
  {
    PartialFile file;
    ASSERT_TRUE(file.Create(directory.Path("")).ok());
    EXPECT_THAT(directory.Names(), SizeIs(1));
  }
  EXPECT_THAT(directory.Names(), ElementsAre());
}

TEST(PartialFileTest, WritersOfOneDirectoryHaveFilesOfTheirOwn) {
  const TestDirectory directory;
  PartialFile first;
  PartialFile second;
  ASSERT_TRUE(first.Create(directory.Path("")).ok());
  ASSERT_TRUE(first.Write("first").ok());
  ASSERT_TRUE(second.Create(directory.Path("")).ok());
  ASSERT_TRUE(second.Write("sec").ok());
  const std::string first_name = Publish(&first);
  ASSERT_TRUE(second.Write("ond").ok());
  EXPECT_EQ(directory.Read(Publish(&second)), "second");
  EXPECT_EQ(directory.Read(first_name), "first");
}

TEST(PartialFileTest, OnlyLeftoversOfDeadWritersAreRemoved) {
  const TestDirectory directory;
  directory.Write("hawser-snapshot-01.partial-hawser", "left");
  const char* const kept[] = {"hawser-snapshot-02", "a.partial", "a.partial-hawser"};
  for (const char* name : kept) directory.Write(name, "keep");
  PartialFile living;
  ASSERT_TRUE(living.Create(directory.Path("")).ok());
  PartialFile file;
  ASSERT_TRUE(file.Create(directory.Path("")).ok());
  ASSERT_TRUE(living.Publish().ok());
  ASSERT_TRUE(file.Publish().ok());
  EXPECT_THAT(directory.Names(), SizeIs(5));
  for (const char* name : kept) EXPECT_THAT(directory.Names(), Contains(name));
}

TEST(PartialFileTest, MissingDirectoryIsAnError) {
  const TestDirectory directory;
  PartialFile file;
  EXPECT_EQ(
      file.Create(directory.Path("missing")).message(),
      "cannot create a new file in " + directory.Path("missing") + ": No such file or directory");
  EXPECT_TRUE(absl::IsInvalidArgument(file.Create("")));
}

}  // namespace
}  // namespace hawser
