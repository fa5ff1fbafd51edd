// The main function of a program that contains the tests of several files (build_defs/joined.bzl).
// Under the name NAME_test, the program runs only the cases of NAME_test.cc. Under any other name,
// it runs all cases. --gtest_filter narrows either selection.

#include <iostream>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace {

std::vector<const testing::TestInfo*> AllCases() {
  std::vector<const testing::TestInfo*> cases;
  const testing::UnitTest& tests = *testing::UnitTest::GetInstance();
  for (int i = 0; i < tests.total_test_suite_count(); ++i) {
    const testing::TestSuite& suite = *tests.GetTestSuite(i);
    for (int j = 0; j < suite.total_test_count(); ++j) cases.push_back(suite.GetTestInfo(j));
  }
  return cases;
}

// Excludes the cases of all other files. Returns a description of the problem if that would leave
// a case that no test runs.
std::string SelectFile(const std::string& file) {
  std::string filter = GTEST_FLAG_GET(filter);
  if (!absl::StrContains(filter, '-')) filter += '-';
  std::set<std::string> names;
  bool found = false;
  for (const testing::TestInfo* test : AllCases()) {
    const std::string name = absl::StrCat(test->test_suite_name(), ".", test->name());
    if (!names.insert(name).second) return absl::StrCat("two cases have the name ", name);
    if (!absl::EndsWith(test->file(), "_test.cc")) {
      return absl::StrCat(name, " is not in the file of a test, but in ", test->file());
    }
    const bool own = absl::EndsWith(test->file(), absl::StrCat("/", file));
    found |= own;
    if (!own) absl::StrAppend(&filter, ":", name);
  }
  GTEST_FLAG_SET(filter, filter);
  return found ? "" : absl::StrCat(file, " has no case");
}

}  // namespace

int main(int argc, char** argv) {
  testing::InitGoogleMock(&argc, argv);
  const std::string path = argv[0];
  const std::string name = path.substr(path.rfind('/') + 1);
  if (absl::EndsWith(name, "_test")) {
    const std::string problem = SelectFile(name + ".cc");
    if (!problem.empty()) {
      std::cerr << name << ": " << problem << "\n";
      return 1;
    }
  }
  return RUN_ALL_TESTS();
}
