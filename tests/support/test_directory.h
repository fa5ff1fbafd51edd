#ifndef HAWSER_TESTS_SUPPORT_TEST_DIRECTORY_H_
#define HAWSER_TESTS_SUPPORT_TEST_DIRECTORY_H_

// A directory for the files of one test.

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>
#include <string>

namespace hawser {

// Creates an empty directory, and removes it with everything in it.
class TestDirectory {
 public:
  TestDirectory() : path_(::testing::TempDir() + "/test.XXXXXX") {
    EXPECT_NE(mkdtemp(&path_[0]), nullptr);
  }
  ~TestDirectory() { std::filesystem::remove_all(path_); }
  TestDirectory(const TestDirectory&) = delete;
  TestDirectory& operator=(const TestDirectory&) = delete;

  std::string Path(const std::string& name) const { return path_ + "/" + name; }

  void Write(const std::string& name, const std::string& content) const {
    std::ofstream(Path(name), std::ios::binary) << content;
  }
  // Returns the content of a file, or an empty string if there is no such file.
  std::string Read(const std::string& name) const {
    std::ostringstream content;
    content << std::ifstream(Path(name), std::ios::binary).rdbuf();
    return content.str();
  }
  // Returns the names of all files.
  std::set<std::string> Names() const {
    std::set<std::string> names;
    for (const auto& entry : std::filesystem::directory_iterator(path_)) {
      names.insert(entry.path().filename());
    }
    return names;
  }

 private:
  std::string path_;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SUPPORT_TEST_DIRECTORY_H_
