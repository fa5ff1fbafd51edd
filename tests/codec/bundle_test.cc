// Tests the records of bundles.

#include "codec/bundle.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "gtest/gtest.h"
#include "tests/codec/codec_test_util.h"
#include "tests/codec/message_maker.h"

namespace hawser {
namespace {

enum class Verdict : uint8_t { kValid, kBadHead, kBadBody };

Verdict Judge(absl::string_view record) {
  // Use a heap block of the exact size, so that AddressSanitizer detects a read past the end.
  const std::vector<char> exact(record.begin(), record.end());
  record = {exact.data(), exact.size()};
  BundledHead head;
  const bool has_head = ReadBundledHead(record, &head) != nullptr;
  if (BundleReader().Read(record)) return Verdict::kValid;
  return has_head ? Verdict::kBadBody : Verdict::kBadHead;
}

// Returns the record whose bytes after the size are `rest`.
std::string WithSize(absl::string_view rest) {
  const size_t size = rest.size() + 2;
  return absl::StrCat(std::string{static_cast<char>(size), static_cast<char>(size >> 8)}, rest);
}

std::string FromHex(absl::string_view hex) {
  return WithSize(absl::HexStringToBytes(absl::StrReplaceAll(hex, {{" ", ""}})));
}

// Returns the record of `message`, and checks it against its plan and the reader.
std::string RoundTrip(uint64_t group, const MessageView& message) {
  const std::optional<BundleWriter::Plan> plan = BundleWriter::PlanOf(message);
  if (!plan.has_value()) {
    ADD_FAILURE() << "no record represents the message";
    return "";
  }
  // AddressSanitizer detects a record that exceeds its plan.
  BundleWriter writer(plan->record_bytes_max);
  writer.Add(group, message, *plan);
  BundleReader reader;
  EXPECT_TRUE(reader.Read(writer.records()));
  EXPECT_EQ(reader.group(), group);
  EXPECT_EQ(reader.message(), message);
  return std::string(writer.records());
}

// Returns a random message that a record can represent. It can refer to `entries`.
MessageView AnyBundled(MessageMaker* maker, std::vector<EntryView>* entries) {
  for (;;) {
    MessageView message = maker->OneIn(2) ? maker->Any() : maker->Follow(maker->Below(4));
    if (!IsBundledType(message.type) || PayloadBytes(message) > 8000) continue;
    message.zero_fields = 0;
    message.vote = 0;
    message.snapshot = nullptr;
    message.responses = {};
    entries->assign(message.entries.begin(), message.entries.end());
    entries->resize(std::min(entries->size(), kBundledEntriesMax));
    for (EntryView& entry : *entries) {
      entry.zero_fields = 0;
      if (entry.data.data() == nullptr) entry.data = "";
    }
    message.entries = *entries;
    return message;
  }
}

// Returns an append whose entries need no details. It refers to `entries`.
MessageView AppendOf(size_t count, absl::string_view data, std::vector<EntryView>* entries) {
  entries->clear();
  for (size_t i = 0; i < count; ++i) {
    entries->push_back({5, 10 + i, EntryType::kNormal, 0, data, {}});
  }
  MessageView append;
  append.type = MessageType::kApp;
  append.term = append.log_term = 5;
  append.index = 9;
  append.entries = *entries;
  return append;
}

TEST(BundleTest, RandomMessagesSurviveRoundTrip) {
  MessageMaker maker(1);
  std::vector<EntryView> entries;
  // One reader takes all records, so that a field that is left from the previous one shows.
  BundleReader reader;
  uint8_t flags_seen = 0;
  for (int i = 0; i < 5000 && !HasFailure(); ++i) {
    const MessageView message = AnyBundled(&maker, &entries);
    const std::string record = RoundTrip(maker.Below(UINT64_MAX) >> maker.Below(64), message);
    ASSERT_TRUE(reader.Read(record)) << i;
    EXPECT_EQ(reader.message(), message) << i;
    flags_seen |= static_cast<uint8_t>(record.at(3));
  }
  EXPECT_EQ(flags_seen, 0x7f);
}

TEST(BundleTest, HeadsOfFullBundleDescribeItsMessages) {
  MessageMaker maker(2);
  std::vector<EntryView> entries;
  BundleWriter writer(kBundleBytesMax);
  for (int round = 0; round < 5; ++round) {
    std::vector<std::string> expected;
    BundleTotals totals;
    for (uint64_t group = 0;; ++group) {
      const MessageView message = AnyBundled(&maker, &entries);
      const BundleWriter::Plan plan = BundleWriter::PlanOf(message).value();
      if (!writer.HasRoom(plan)) break;
      writer.Add(group, message, plan);
      size_t bytes = PayloadBytes(message) + message.context.size() + message.unknown_fields.size();
      for (const EntryView& entry : entries) bytes += entry.unknown_fields.size();
      expected.push_back(absl::StrCat(group, " ", MessageTypeName(message.type), " ", message.term,
                                      " ", message.index, " ", entries.size(), " ", bytes));
      totals = {group + 1, totals.entries + entries.size(), totals.payload_bytes + bytes};
    }
    std::vector<std::string> heads;
    EXPECT_TRUE(ForEachBundled(writer.records(), [&](const BundledHead& head) {
      heads.push_back(absl::StrCat(head.group, " ", MessageTypeName(head.type), " ", head.term, " ",
                                   head.index, " ", head.entries, " ", head.payload_bytes));
    }));
    EXPECT_EQ(heads, expected);
    EXPECT_EQ(writer.totals().messages, totals.messages);
    EXPECT_EQ(writer.totals().entries, totals.entries);
    EXPECT_EQ(writer.totals().payload_bytes, totals.payload_bytes);
    writer.Clear();
    EXPECT_TRUE(writer.empty());
  }
}

TEST(BundleTest, NumbersAtEachLengthOfVarintSurviveRoundTrip) {
  std::vector<uint64_t> numbers = {0, UINT64_MAX};
  for (int bits = 7; bits < 64; bits += 7) {
    numbers.insert(numbers.end(), {(uint64_t{1} << bits) - 1, uint64_t{1} << bits});
  }
  std::vector<EntryView> entries;
  for (const uint64_t number : numbers) {
    SCOPED_TRACE(number);
    MessageView message = AppendOf(0, "", &entries);
    message.to = message.from = message.term = message.index = number;
    RoundTrip(number, message);
    message.commit = message.reject_hint = number;
    RoundTrip(number, message);
    // The index of the first entry follows that of the message, also if it wraps around.
    entries = {{number, number + 1, EntryType::kNormal, 0, "x", {}}};
    message.entries = entries;
    EXPECT_EQ(RoundTrip(number, message).at(3) & bundle_flags::kEntryDetails, 0);
    entries[0].index = number;
    RoundTrip(number, message);
  }
}

TEST(BundleTest, SizesAtEachLimitSurviveRoundTrip) {
  std::vector<EntryView> entries;
  for (const size_t bytes : {0, 1, 127, 128, 255, 256, 16383, 16384, 32000}) {
    SCOPED_TRACE(bytes);
    const std::string data(bytes, 'x');
    RoundTrip(1, AppendOf(1, data, &entries));
    MessageView message = AppendOf(0, "", &entries);
    message.context = data;
    RoundTrip(1, message);
  }
  RoundTrip(1, AppendOf(kBundledEntriesMax, "", &entries));
}

TEST(BundleTest, LargestRecordFitsIntoItsPlan) {
  const std::string data(16384, 'x');
  std::vector<EntryView> entries(
      kBundledEntriesMax,
      {UINT64_MAX, UINT64_MAX, EntryType::kConfChangeV2, 0, "", "\xa0\x01\x01"});
  entries[0].data = data;
  MessageView message;
  message.type = MessageType::kAppResp;
  message.to = message.from = message.term = message.log_term = UINT64_MAX;
  message.index = message.commit = message.reject_hint = UINT64_MAX;
  message.context = data;
  message.unknown_fields = "\xa0\x01\x01";
  RoundTrip(UINT64_MAX, message);
  message.context = "";
  message.entries = entries;
  RoundTrip(UINT64_MAX, message);
}

TEST(BundleTest, WriterHasRoomUpToItsLimit) {
  std::vector<EntryView> entries;
  const MessageView append = AppendOf(1, "data", &entries);
  const BundleWriter::Plan plan = BundleWriter::PlanOf(append).value();
  EXPECT_FALSE(BundleWriter(plan.record_bytes_max - 1).HasRoom(plan));
  BundleWriter writer(plan.record_bytes_max);
  ASSERT_TRUE(writer.HasRoom(plan));
  writer.Add(1, append, plan);
  EXPECT_FALSE(writer.HasRoom(plan));
}

TEST(BundleTest, MessageThatNoRecordRepresentsHasNoPlan) {
  static const SnapshotView snapshot;
  static const absl::string_view response = "";
  void (*const changes[])(MessageView*, EntryView*) = {
      [](MessageView* message, EntryView*) { message->snapshot = &snapshot; },
      [](MessageView* message, EntryView*) {
        message->responses = {&response, 1};
      },
      [](MessageView* message, EntryView*) { message->vote = 1; },
      [](MessageView* message, EntryView*) { message->zero_fields = 1 << 8; },
      [](MessageView* message, EntryView*) { message->zero_fields = kCallBit; },
      [](MessageView* message, EntryView*) { message->unknown_fields = "\xa0"; },
      [](MessageView*, EntryView* entry) { entry->data = {}; },
      [](MessageView*, EntryView* entry) { entry->zero_fields = 1 << 1; },
      [](MessageView*, EntryView* entry) { entry->type = static_cast<EntryType>(3); },
      [](MessageView*, EntryView* entry) { entry->unknown_fields = "\x10\x01"; }};
  std::vector<EntryView> entries;
  for (const auto& change : changes) {
    MessageView message = AppendOf(2, "data", &entries);
    change(&message, &entries[1]);
    EXPECT_FALSE(BundleWriter::PlanOf(message).has_value()) << &change - changes;
  }
  EXPECT_FALSE(BundleWriter::PlanOf(AppendOf(kBundledEntriesMax + 1, "", &entries)).has_value());
}

TEST(BundleTest, WriterAndReaderAcceptOnlyTypesThatTravelWithoutSnapshot) {
  const std::vector<int> allowed = {2, 3, 4, 5, 6, 8, 9, 13, 14, 15, 16, 17, 18, 23};
  for (int type = 0; type <= UINT8_MAX; ++type) {
    const bool is_allowed = std::count(allowed.begin(), allowed.end(), type) != 0;
    MessageView message;
    message.type = static_cast<MessageType>(type);
    EXPECT_EQ(BundleWriter::PlanOf(message).has_value(), is_allowed) << type;
    std::string record = FromHex("00 00 07 05 09 02 01");
    record[2] = static_cast<char>(type);
    EXPECT_EQ(Judge(record), is_allowed ? Verdict::kValid : Verdict::kBadHead) << type;
  }
}

TEST(BundleTest, TruncatedOrExtendedRecordIsMalformed) {
  MessageMaker maker(3);
  std::vector<EntryView> entries;
  for (int i = 0; i < 100; ++i) {
    const std::string record = RoundTrip(300, AnyBundled(&maker, &entries));
    for (size_t bytes = 0; bytes < record.size(); ++bytes) {
      ASSERT_EQ(Judge(record.substr(0, bytes)), Verdict::kBadHead) << i << " " << bytes;
      if (bytes < 2) continue;
      // The size is right now, and the missing bytes follow as if they were the next record.
      const std::string shorter = WithSize(record.substr(2, bytes - 2));
      ASSERT_NE(Judge(shorter), Verdict::kValid) << i << " " << bytes;
      ASSERT_NE(Judge(shorter + record.substr(bytes)), Verdict::kValid) << i << " " << bytes;
    }
    EXPECT_EQ(Judge(WithSize(record.substr(2) + '\0')), Verdict::kBadBody) << i;
  }
}

TEST(BundleTest, EachRuleForRecordsIsChecked) {
  const struct {
    const char* name;
    const char* hex;  // The record without its size.
    Verdict verdict;
  } cases[] = {
      {"one entry", "03 01 07 05 09 01 01  02 01 01 aa", Verdict::kValid},
      {"needless flags", "03 6f 07 05 09 00 00  02 01 05 00 00 00 00", Verdict::kValid},
      {"long varint", "03 00 87 80 00 05 09  02 01", Verdict::kValid},
      {"64 bits", "03 00 ff ff ff ff ff ff ff ff ff 01 05 09  02 01", Verdict::kValid},
      {"65 bits in head", "03 00 ff ff ff ff ff ff ff ff ff 02 05 09  02 01", Verdict::kBadHead},
      {"65 bits in body", "03 00 07 05 09  ff ff ff ff ff ff ff ff ff 02 01", Verdict::kBadBody},
      {"65 entries", "03 01 07 05 09 41 00  02 01", Verdict::kBadHead},
      {"256 entries", "03 01 07 05 09 80 02 00  02 01", Verdict::kBadHead},
      {"payload above size", "03 01 07 05 09 01 0e  02 01 01 aa", Verdict::kBadHead},
      {"payload of 2^16 + 1", "03 01 07 05 09 01 81 80 04  02 01 01 aa", Verdict::kBadHead},
      {"payload too large", "03 01 07 05 09 01 02  02 01 01 aa", Verdict::kBadBody},
      {"payload too small", "03 01 07 05 09 01 00  02 01 01 aa", Verdict::kBadBody},
      {"context is no payload", "08 10 07 05 09  02 01 01 aa", Verdict::kBadBody},
      {"missing entry", "03 01 07 05 09 02 01  02 01 01 aa", Verdict::kBadBody},
      {"huge data", "03 01 07 05 09 01 01  02 01 ff ff ff ff ff ff ff ff ff 01", Verdict::kBadBody},
      {"flag bit 7", "03 80 07 05 09  02 01", Verdict::kBadBody},
      {"reject 1", "04 08 07 05 09  02 01 01 00", Verdict::kValid},
      {"reject 2", "04 08 07 05 09  02 01 02 00", Verdict::kBadBody},
      {"entry type 2", "03 41 07 05 09 01 00  02 01 02 05 0a 00 00", Verdict::kValid},
      {"entry type 3", "03 41 07 05 09 01 00  02 01 03 05 0a 00 00", Verdict::kBadBody},
      {"entry type 256", "03 41 07 05 09 01 00  02 01 80 02 05 0a 00 00", Verdict::kBadBody},
      {"unknown field", "03 21 07 05 09 00 03  02 01 03 a0 01 01", Verdict::kValid},
      {"incomplete field", "03 21 07 05 09 00 02  02 01 02 a0 01", Verdict::kBadBody},
      {"known field", "03 21 07 05 09 00 02  02 01 02 10 01", Verdict::kBadBody},
      {"known in entry", "03 41 07 05 09 01 02  02 01 00 05 0a 02 10 01 00", Verdict::kBadBody}};
  for (const auto& each : cases) EXPECT_EQ(Judge(FromHex(each.hex)), each.verdict) << each.name;
  for (char size = 0; size < 4; ++size) {
    std::string record = FromHex(cases[0].hex);
    record[0] = size;
    EXPECT_EQ(Judge(record), Verdict::kBadHead) << int{size};
  }
}

TEST(BundleTest, WalkStopsAtMalformedHead) {
  const std::string valid = FromHex("03 00 07 05 09 02 01");
  int visited = 0;
  EXPECT_FALSE(ForEachBundled(absl::StrCat(valid, FromHex("03 00 07"), valid),
                              [&](const BundledHead&) { ++visited; }));
  EXPECT_EQ(visited, 1);
}

TEST(BundleTest, BundleLeavesPredictionOfSingleMessagesUnchanged) {
  MessageMaker maker(4);
  CodecPair codec;
  ASSERT_TRUE(codec.RoundTrip(0, maker.Append(0, 1, 10)));
  const std::string records = FromHex("03 00 00 63 63 02 01");
  EntryView entry;
  ASSERT_TRUE(codec.RoundTrip(0, BundleMessage(records, {1, 0, 0}, &entry)));
  EXPECT_LE(Encoded(0, maker.Append(0, 1, 10), &codec.encoder).size(), 10u + 4);
}

}  // namespace
}  // namespace hawser
