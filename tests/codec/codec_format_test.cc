// Checks encoder and decoder against the examples in docs/reference/codec_format.md and
// docs/codec.md.
//
// If the environment variable PRINT_PAGE is set, the test prints codec_format.md with the actual
// output of the encoder.

#include <cstdlib>
#include <deque>
#include <fstream>
#include <iostream>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "codec/bundle.h"
#include "codec/message_codec.h"
#include "codec/msgapp_v2.h"
#include "codec/raftpb_wire.h"
#include "gtest/gtest.h"
#include "tests/codec/codec_test_util.h"
#include "tests/support/raft_rs_messages.h"

namespace hawser {
namespace {

constexpr char kPage[] = "docs/reference/codec_format.md";
constexpr char kGuide[] = "docs/codec.md";
constexpr char kMessage[] = "    message ";
constexpr char kBytes[] = "    bytes";

// The message of an example, and the memory that it points to.
struct Example {
  uint64_t group = 0;
  MessageView message;
  std::vector<EntryView> entries;
  std::deque<std::string> data;
};

uint64_t Number(absl::string_view text) {
  uint64_t value = 0;
  EXPECT_TRUE(absl::SimpleAtoi(text, &value)) << text;
  return value;
}

// Returns the bytes that `text` describes. "3xab" means three bytes with the value 0xab.
absl::string_view Data(absl::string_view text, Example* example) {
  const std::vector<std::string> parts = absl::StrSplit(text, 'x');
  const long byte = std::strtol(parts.at(1).c_str(), nullptr, 16);
  example->data.emplace_back(Number(parts[0]), static_cast<char>(byte));
  return absl::string_view(example->data.back().data(), example->data.back().size());
}

void SetField(absl::string_view name, const std::string& value, Example* example) {
  MessageView& message = example->message;
  if (name == "entries") {
    for (const absl::string_view text : absl::StrSplit(value, ',')) {
      const std::vector<absl::string_view> parts = absl::StrSplit(text, ':');
      EntryView entry;
      entry.term = message.term;
      entry.index = message.index + 1 + example->entries.size();
      entry.type = static_cast<EntryType>(parts.size() > 1 ? Number(parts[1]) : 0);
      const std::vector<absl::string_view> bytes = absl::StrSplit(parts[0], '+');
      entry.data = Data(bytes[0], example);
      if (bytes.size() > 1) {
        const absl::string_view context = Data(bytes[1], example);
        entry.unknown_fields = example->data.emplace_back(EntryContextField(context));
      }
      example->entries.push_back(entry);
    }
    message.entries = example->entries;
  } else if (name == "context") {
    message.context = Data(value, example);
  } else if (name == "type") {
    message.type = static_cast<MessageType>(Number(value));
  } else {
    const struct {
      const char* name;
      uint64_t* field;
    } fields[] = {{"group", &example->group},      {"to", &message.to},
                  {"from", &message.from},         {"term", &message.term},
                  {"log_term", &message.log_term}, {"index", &message.index},
                  {"commit", &message.commit}};
    for (const auto& field : fields) {
      if (name == field.name) {
        *field.field = Number(value);
        return;
      }
    }
    ADD_FAILURE() << "unknown field: " << name;
  }
}

void Parse(absl::string_view line, Example* example) {
  for (const absl::string_view part :
       absl::StrSplit(absl::StripPrefix(line, kMessage), ' ', absl::SkipEmpty())) {
    const std::vector<std::string> pair = absl::StrSplit(part, absl::MaxSplits('=', 1));
    ASSERT_EQ(pair.size(), 2u) << part;
    SetField(pair[0], pair[1], example);
  }
}

// Returns two hexadecimal digits for each byte. If a byte occurs 100 times or more in a row, only
// the first one and the number are included.
std::string Hex(absl::string_view bytes) {
  std::string out;
  for (size_t at = 0; at < bytes.size();) {
    size_t run = 1;
    while (at + run < bytes.size() && bytes[at + run] == bytes[at]) {
      ++run;
    }
    run = run < 100 ? 1 : run;
    absl::StrAppend(&out, " ", absl::Hex(static_cast<uint8_t>(bytes[at]), absl::kZeroPad2));
    if (run > 1) {
      absl::StrAppend(&out, "(", run, " times)");
    }
    at += run;
  }
  return out;
}

TEST(CodecFormatTest, ExamplesInDocumentationMatchEncoder) {
  const bool print = std::getenv("PRINT_PAGE") != nullptr;
  std::ifstream page(kPage);
  ASSERT_TRUE(page) << kPage;
  MessageEncoder encoder;
  MessageDecoder decoder;
  std::string expected;
  std::string line;
  int examples = 0;
  while (std::getline(page, line)) {
    if (absl::StartsWith(line, kMessage)) {
      Example example;
      Parse(line, &example);
      std::string bytes(MessageEncoder::SizeBound(example.message), '\0');
      bytes.resize(encoder.Encode(example.group, example.message, &bytes[0], bytes.size()));
      DecodedMessage decoded;
      EXPECT_EQ(decoder.Decode(bytes, &decoded), DecodeError::kNone) << line;
      EXPECT_EQ(decoded.message, example.message) << line;
      EXPECT_EQ(decoded.group, example.group) << line;
      expected = absl::StrCat(kBytes, Hex(bytes));
      ++examples;
    } else if (absl::StartsWith(line, kBytes)) {
      if (print) {
        line = expected;
      } else {
        EXPECT_EQ(line, expected);
      }
    }
    if (print) {
      std::cout << line << "\n";
    }
  }
  EXPECT_GT(examples, 10);
}

TEST(CodecFormatTest, BundleInDocumentationMatchesWriter) {
  std::ifstream page(kPage);
  BundleWriter writer(kBundleBytesMax);
  absl::string_view record;
  int checked = 0;
  for (std::string line; std::getline(page, line);) {
    absl::string_view rest = line;
    if (absl::ConsumePrefix(&rest, "    bundled ")) {
      Example example;
      Parse(rest, &example);
      const size_t before = writer.records().size();
      writer.Add(example.group, example.message, BundleWriter::PlanOf(example.message).value());
      record = writer.records().substr(before);
      BundleReader reader;
      EXPECT_TRUE(reader.Read(record)) << line;
      EXPECT_EQ(reader.message(), example.message) << line;
    } else if (absl::StartsWith(line, "    record ")) {
      EXPECT_EQ(line, absl::StrCat("    record", Hex(record)));
      ++checked;
    } else if (absl::StartsWith(line, "    bundle ")) {
      EntryView entry;
      MessageEncoder encoder;
      const std::string bytes =
          Encoded(0, BundleMessage(writer.records(), writer.totals(), &entry), &encoder);
      EXPECT_EQ(line, absl::StrCat("    bundle", Hex(absl::StripSuffix(bytes, writer.records()))));
      ++checked;
    }
  }
  EXPECT_EQ(checked, 4);
}

// A message of the guide, and the bytes that the guide shows for it.
struct GuideExample {
  std::string line;
  std::map<std::string, std::string> hex;  // By the name of the format, as Hex() returns them.
};

// Returns the examples of the guide, and stores its last table in `table`. Each indented line is a
// message, or has bytes of the last message in the format that was named last.
std::vector<GuideExample> ReadGuide(std::vector<std::string>* table) {
  std::vector<GuideExample> examples;
  std::ifstream page(kGuide);
  std::string format;
  for (std::string line; std::getline(page, line);) {
    if (absl::StartsWith(line, "|-")) {
      table->clear();
    } else if (absl::StartsWith(line, "| ")) {
      table->push_back(line);
    } else if (absl::StartsWith(line, kMessage)) {
      examples.push_back({line, {}});
    } else if (absl::StartsWith(line, "    ")) {
      const std::string code = line.substr(0, line.find('#'));
      for (const absl::string_view word : absl::StrSplit(code, ' ', absl::SkipEmpty())) {
        if (word.size() > 2) {
          format = std::string(word);
        } else {
          absl::StrAppend(&examples.at(examples.size() - 1).hex[format], " ", word);
        }
      }
    }
  }
  return examples;
}

TEST(CodecFormatTest, BytesAndSizesInGuideMatchAllThreeEncoders) {
  std::vector<std::string> sizes;
  const std::vector<GuideExample> examples = ReadGuide(&sizes);
  ASSERT_EQ(examples.size(), sizes.size());
  MessageEncoder encoder;
  MsgAppV2Encoder etcd_encoder;
  std::map<std::string, int> shown;
  for (size_t i = 0; i < examples.size(); ++i) {
    SCOPED_TRACE(examples[i].line);
    Example example;
    Parse(examples[i].line, &example);
    std::string raftpb(RaftpbSize(example.message), '\0');
    WriteRaftpb(example.message, raftpb.data());
    std::string etcd(etcd_encoder.Size(example.message), '\0');
    etcd_encoder.Encode(example.message, etcd.data());
    std::string ours(MessageEncoder::SizeBound(example.message), '\0');
    ours.resize(encoder.Encode(example.group, example.message, ours.data(), ours.size()));

    std::map<std::string, std::string> bytes = {
        {"raftpb", raftpb}, {"msgappv2", etcd}, {"hawser", ours}};
    for (const auto& [format, hex] : examples[i].hex) {
      EXPECT_EQ(hex, Hex(bytes[format])) << format;
      ++shown[format];
    }
    EXPECT_EQ(sizes[i].substr(sizes[i].find('|', 1)),
              absl::StrCat("| ", raftpb.size(), " | ", etcd.size(), " | ", ours.size(), " |"));
  }
  EXPECT_EQ(shown, (std::map<std::string, int>{{"hawser", 3}, {"msgappv2", 1}, {"raftpb", 1}}));
}

}  // namespace
}  // namespace hawser
