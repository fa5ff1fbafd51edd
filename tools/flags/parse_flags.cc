#include "tools/flags/parse_flags.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>

#include "absl/flags/parse.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/read_file.h"

namespace hawser {
namespace {

constexpr char kByteOrderMark[] = "\xef\xbb\xbf";
// Prevents a file that names itself from being read endlessly.
constexpr int kFilesMax = 100;

// The exit code of ParseFlags, or -1 while the program does not parse its flags.
int exit_code_now = -1;

// Returns the files in a word of the form --flagfile=FILE,FILE, or "" for other words.
std::string FlagFilesIn(absl::string_view word) {
  const bool flag = absl::ConsumePrefix(&word, "--") || absl::ConsumePrefix(&word, "-");
  return flag && absl::ConsumePrefix(&word, "flagfile=") ? std::string(word) : "";
}

absl::StatusOr<std::vector<std::string>> FlagsIn(const std::string& path) {
  const absl::StatusOr<std::string> text = ReadWholeFile(path);
  if (!text.ok()) return text.status();
  absl::string_view rest = *text;
  absl::ConsumePrefix(&rest, kByteOrderMark);
  std::vector<std::string> flags;
  for (absl::string_view line : absl::StrSplit(rest, absl::ByAnyChar("\r\n"))) {
    line = absl::StripAsciiWhitespace(line);
    if (line.empty() || line[0] == '#') continue;
    if (line[0] != '-') {
      return absl::InvalidArgumentError(
          absl::StrCat(path, ": '", line, "' is not a flag of the form --NAME=VALUE"));
    }
    flags.emplace_back(line);
  }
  return flags;
}

// absl::ParseCommandLine exits with 1 after an error, and also after --help.
void ExitWithCode() {
  if (exit_code_now < 0) return;
  std::fflush(nullptr);
  std::_Exit(exit_code_now);
}

}  // namespace

absl::StatusOr<std::vector<std::string>> ExpandFlagFiles(const std::vector<std::string>& words) {
  std::vector<std::string> expanded = words;
  int files = 0;
  for (size_t i = 0; i < expanded.size() && expanded[i] != "--";) {
    const std::string paths = FlagFilesIn(expanded[i]);
    if (paths.empty()) {
      ++i;
      continue;
    }
    std::vector<std::string> flags;
    for (const absl::string_view path : absl::StrSplit(paths, ',')) {
      if (++files > kFilesMax) return absl::InvalidArgumentError("too many files with flags");
      absl::StatusOr<std::vector<std::string>> more = FlagsIn(std::string(path));
      if (!more.ok()) return more.status();
      flags.insert(flags.end(), more->begin(), more->end());
    }
    const auto place = expanded.erase(expanded.begin() + static_cast<ptrdiff_t>(i));
    expanded.insert(place, flags.begin(), flags.end());
  }
  return expanded;
}

std::vector<std::string> ParseFlags(const std::vector<std::string>& words, int exit_code) {
  absl::StatusOr<std::vector<std::string>> expanded = ExpandFlagFiles(words);
  if (!expanded.ok()) {
    std::fprintf(stderr, "ERROR: %s\n", std::string(expanded.status().message()).c_str());
    std::exit(exit_code);
  }
  std::vector<char*> arguments;
  for (std::string& word : *expanded) arguments.push_back(&word[0]);
  const bool asks = std::any_of(words.begin(), words.end(), [](const std::string& word) {
    return absl::StartsWith(word, "--help") || word == "--version";
  });
  std::atexit(&ExitWithCode);
  exit_code_now = asks ? 0 : exit_code;
  const std::vector<char*> rest =
      absl::ParseCommandLine(static_cast<int>(arguments.size()), arguments.data());
  exit_code_now = -1;
  return {rest.begin() + 1, rest.end()};
}

}  // namespace hawser
