#include "tools/hawserctl/table.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace hawser::ctl {
namespace {

constexpr size_t kGap = 2;  // Spaces between two columns.
// The last column gets at least this width, or the width that it needs.
constexpr size_t kLastColumnMin = 24;
// A name in a terminal has at most this width, which fits an IPv4 address with a port.
constexpr size_t kNameWidthMax = 24;
constexpr size_t kNameEndWidth = 7;

// Returns the offsets at which the characters of UTF-8 `text` begin.
std::vector<size_t> CharacterOffsets(const std::string& text) {
  std::vector<size_t> offsets;
  for (size_t i = 0; i < text.size(); ++i) {
    if ((static_cast<unsigned char>(text[i]) & 0xc0) != 0x80) offsets.push_back(i);
  }
  return offsets;
}

size_t WidthOf(const std::string& text) { return CharacterOffsets(text).size(); }

std::vector<size_t> WidthsOf(const Rows& rows) {
  std::vector<size_t> widths;
  for (const std::vector<std::string>& row : rows) {
    widths.resize(std::max(widths.size(), row.size()));
    for (size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], WidthOf(row[i]));
  }
  return widths;
}

// Returns the column at which the last cell begins.
size_t IndentOf(const Rows& rows) {
  size_t indent = 0;
  for (const size_t width : WidthsOf(rows)) indent += width + kGap;
  return indent - WidthsOf(rows).back() - kGap;
}

void RemoveColumn(const std::string& name, Rows* rows) {
  const auto found = std::find(rows->front().begin(), rows->front().end(), name);
  const auto column = found - rows->front().begin();
  for (std::vector<std::string>& row : *rows) row.erase(row.begin() + column);
}

// Returns `text` in lines of at most `width` characters, unless a word is longer.
std::vector<std::string> Lines(const std::string& text, size_t width) {
  std::vector<std::string> lines(1);
  for (const absl::string_view word : absl::StrSplit(text, ' ')) {
    if (!lines.back().empty() && lines.back().size() + 1 + word.size() > width) {
      lines.emplace_back();
    }
    absl::StrAppend(&lines.back(), lines.back().empty() ? "" : " ", word);
  }
  return lines;
}

}  // namespace

std::string Table(const Rows& rows) {
  const std::vector<size_t> widths = WidthsOf(rows);
  std::string text;
  for (const std::vector<std::string>& row : rows) {
    std::string line;
    for (size_t i = 0; i < row.size(); ++i) {
      absl::StrAppend(&line, row[i], std::string(widths[i] - WidthOf(row[i]) + kGap, ' '));
    }
    absl::StrAppend(&text, absl::StripTrailingAsciiWhitespace(line), "\n");
  }
  return text;
}

std::string FittingTable(Rows rows, size_t columns, const std::vector<std::string>& spare) {
  if (columns == 0 || rows.empty()) return Table(rows);
  for (const std::string& name : spare) {
    if (IndentOf(rows) + std::min(WidthsOf(rows).back(), kLastColumnMin) <= columns) break;
    RemoveColumn(name, &rows);
  }
  const size_t indent = IndentOf(rows);
  const size_t width = columns > indent ? columns - indent : kLastColumnMin;
  Rows lines;
  for (std::vector<std::string>& row : rows) {
    for (std::string& line : Lines(row.back(), width)) {
      row.back() = std::move(line);
      lines.push_back(row);
      std::fill(row.begin(), row.end(), "");
    }
  }
  return Table(lines);
}

std::string FittingName(const std::string& name, size_t columns) {
  const std::vector<size_t> offsets = CharacterOffsets(name);
  if (columns == 0 || offsets.size() <= kNameWidthMax) return name;
  constexpr absl::string_view kCut = "...";
  return absl::StrCat(name.substr(0, offsets[kNameWidthMax - kNameEndWidth - kCut.size()]), kCut,
                      name.substr(offsets[offsets.size() - kNameEndWidth]));
}

size_t TerminalColumns() {
  winsize size{};
  return isatty(STDOUT_FILENO) != 0 && ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 ? size.ws_col
                                                                                    : 0;
}

}  // namespace hawser::ctl
