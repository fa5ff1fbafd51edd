#include "transport/wire/clean_text.h"

#include <gtest/gtest.h>

#include <string>

namespace hawser {
namespace {

TEST(CleanTextTest, ReadableTextIsNotChanged) {
  for (const char* text :
       {"", "plain", "100 %", "caf\xc3\xa9", "\xe2\x82\xac 5", "\xf0\x9f\x9a\xa2"}) {
    EXPECT_EQ(CleanText(text), text);
  }
}

TEST(CleanTextTest, InvalidBytesAreReplaced) {
  const struct {
    const char* what;
    std::string text;
    const char* clean;
  } cases[] = {
      {"Latin-1", "caf\xe9", "caf?"},
      {"incomplete character", "a\xe2\x82", "a??"},
      {"continuation byte alone", "a\x80z", "a?z"},
      {"longer form than necessary", "a\xc0\xaf", "a??"},
      {"longer form of three bytes", "a\xe0\x80\xaf", "a???"},
      {"surrogate", "a\xed\xa0\x80", "a???"},
      {"beyond Unicode", "a\xf4\x90\x80\x80", "a????"},
      {"byte that is never valid", "a\xff", "a?"},
  };
  for (const auto& c : cases) EXPECT_EQ(CleanText(c.text), c.clean) << c.what;
}

TEST(CleanTextTest, ControlCharactersAreReplaced) {
  EXPECT_EQ(CleanText("a\nb\r\tc"), "a?b??c");
  EXPECT_EQ(CleanText("\x1b]0;title\x07\x1b[31mred\x7f"), "?]0;title??[31mred?");
  EXPECT_EQ(CleanText(absl::string_view("a\0b", 3)), "a?b");
  // The control characters from U+0080, a separator of lines, and a change of the direction.
  // NOLINTNEXTLINE(misc-misleading-bidirectional)
  EXPECT_EQ(CleanText("a\xc2\x9b"
                      "b\xe2\x80\xa8"
                      "c\xe2\x80\xae"
                      "d"),
            "a?b?c?d");
}

TEST(CleanTextTest, LongTextIsCutBetweenTwoCharacters) {
  EXPECT_EQ(CleanText(std::string(1000, 'x')), std::string(256, 'x'));
  EXPECT_EQ(CleanText("ab\xc3\xa9", 4), "ab\xc3\xa9");
  EXPECT_EQ(CleanText("ab\xc3\xa9", 3), "ab");
}

}  // namespace
}  // namespace hawser
