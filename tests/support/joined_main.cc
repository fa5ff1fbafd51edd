// The main function of a program that contains the tests of several files (build_defs/joined.bzl).
// Under the name of a test target, the program runs only the cases in the files of this target.
// Under the name joined_tests, it runs all cases. --gtest_filter narrows either selection.

#include <iostream>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

// The target of each file, as in "a_test.cc=a_test b_test.cc=a_test". The build defines it.
extern const char kTestsOfFiles[];

namespace {

std::string BaseName(const std::string& path) { return path.substr(path.rfind('/') + 1); }

std::vector<const testing::TestInfo*> AllCases() {
  std::vector<const testing::TestInfo*> cases;
  const testing::UnitTest& tests = *testing::UnitTest::GetInstance();
  for (int i = 0; i < tests.total_test_suite_count(); ++i) {
    const testing::TestSuite& suite = *tests.GetTestSuite(i);
    for (int j = 0; j < suite.total_test_count(); ++j) cases.push_back(suite.GetTestInfo(j));
  }
  return cases;
}

// Excludes the cases of all other targets. Returns a description of the problem if that would leave
// a case that no target runs.
std::string SelectTarget(const std::string& target) {
  const std::map<std::string, std::string> targets =
      absl::StrSplit(kTestsOfFiles, absl::ByAnyChar(" ="));
  std::string filter = GTEST_FLAG_GET(filter);
  if (!absl::StrContains(filter, '-')) filter += '-';
  std::set<std::string> names;
  bool found = false;
  for (const testing::TestInfo* test : AllCases()) {
    const std::string name = absl::StrCat(test->test_suite_name(), ".", test->name());
    if (!names.insert(name).second) return absl::StrCat("two cases have the name ", name);
    const auto owner = targets.find(BaseName(test->file()));
    if (owner == targets.end()) {
      return absl::StrCat(name, " is not in the file of a test, but in ", test->file());
    }
    const bool own = owner->second == target;
    found |= own;
    if (!own) absl::StrAppend(&filter, ":", name);
  }
  GTEST_FLAG_SET(filter, filter);
  return found ? "" : "the target has no case";
}

}  // namespace

int main(int argc, char** argv) {
  testing::InitGoogleMock(&argc, argv);
  const std::string name = BaseName(argv[0]);
  if (absl::EndsWith(name, "_test")) {
    const std::string problem = SelectTarget(name);
    if (!problem.empty()) {
      std::cerr << name << ": " << problem << "\n";
      return 1;
    }
  }
  return RUN_ALL_TESTS();
}
