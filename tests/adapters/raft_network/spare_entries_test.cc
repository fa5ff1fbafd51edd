// Tests the messages that `step` gets with the memory of earlier ones.

#include "adapters/raft_network/internal/spare_entries.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <random>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "adapters/raft_network/internal/converted_raft.h"
#include "raftpb/hawser_raftpb.pb.h"
#include "tests/adapters/raft_network/odd_ports.pb.h"
#include "tests/adapters/raft_network/ports.pb.h"
#include "tests/support/program_seed.h"

namespace hawser::raft_network_internal {
namespace {

template <typename Bytes>
struct Plain {
  struct Entry {
    int type = 0;
    uint64_t term = 0, index = 0;
    Bytes data, context;
  };
  struct Snapshot {
    Bytes data;
    struct {
      struct {
        std::vector<uint64_t> voters;
      } conf_state;
      uint64_t index = 0, term = 0;
    } metadata;
  };

  int type = 0;
  uint64_t to = 0, from = 0, term = 0, log_term = 0, index = 0, commit = 0, reject_hint = 0;
  uint64_t request_snapshot = 0;
  bool reject = false;
  Bytes context;
  std::vector<Entry> entries;
  Snapshot snapshot;
};

template <typename Message>
std::string TextOf(const Message& message) {
  return message.SerializeAsString();
}

template <typename Bytes>
std::string TextOf(const Plain<Bytes>& m) {
  std::string text =
      absl::StrCat(m.type, ",", m.to, ",", m.from, ",", m.term, ",", m.log_term, ",", m.index, ",",
                   m.commit, ",", m.reject_hint, ",", m.reject, ",", m.request_snapshot, ",",
                   ViewOfBytes(m.context), ",", ViewOfBytes(m.snapshot.data));
  for (const auto& entry : m.entries) {
    absl::StrAppend(&text, ";", entry.type, ",", entry.term, ",", entry.index, ",",
                    ViewOfBytes(entry.data), ",", ViewOfBytes(entry.context));
  }
  return text;
}

template <typename Message>
class SpareEntriesTest : public ::testing::Test {
 protected:
  using Fields = DefaultFields<Message>;
  using Entry = typename EntriesOf<Message>::value_type;
  static_assert(CanUseSpareEntries<Message, Fields>());

  static Entry* AddEntry(Message* message) {
    if constexpr (kIsProtobuf<Message>) {
      return message->add_entries();
    } else {
      return &message->entries.emplace_back();
    }
  }

  static Message AppendOf(size_t entries, size_t bytes) {
    Message append;
    SetNumber<TypeField<Message>>(&append, static_cast<uint64_t>(MessageType::kApp));
    for (size_t index = 1; index <= entries; ++index) {
      Entry* const entry = AddEntry(&append);
      SetNumber<field::index>(entry, index);
      SetBytes<field::data>(entry, std::string(bytes, 'd'));
    }
    return append;
  }

  // Converts `message` as a sender and a receiver do, and passes the result to `step`.
  void Carry(const Message& message, std::function<void(Message&&)> step) {
    storage_.entries.clear();
    MessageView view = Fields::ViewOf(message, &storage_.entries);
    ASSERT_TRUE((Conversion<Message, Fields>::AddFurther(message, &storage_, &view).ok()));
    RaftCallbacks<Message> callbacks;
    callbacks.step = std::move(step);
    ConvertedRaft<Message, Fields> raft(&callbacks, &spare_);
    ASSERT_EQ(raft.Step(/*thread=*/0, view), Conveyed::kYes);
  }

  // Returns the largest capacity that an entry of the next append has.
  size_t NextCapacity(size_t entries) {
    size_t bytes = 0;
    Carry(AppendOf(entries, 100), [&](const Message& message) {
      for (const Entry& entry : field::entries::Get(message)) {
        bytes = std::max(bytes, field::data::Get(entry).capacity());
      }
    });
    return bytes;
  }

  bool OneIn(uint64_t count) { return random_() % count == 0; }
  uint64_t Number() { return OneIn(3) ? 0 : random_() >> random_() % 64; }
  std::string Bytes() {
    const size_t size = OneIn(50) ? random_() % 40000 : random_() % (OneIn(4) ? 300 : 20);
    return std::string(size, static_cast<char>(random_()));
  }

  // Adds a field that the conversion does not know.
  template <typename Part>
  void AddUnknownField(Part* part) {
    if constexpr (kIsProtobuf<Message>) {
      std::string field;
      AppendField((OneIn(2) && std::is_same_v<Part, Entry> ? 7 : 20) * 8 + 2, Bytes(), &field);
      ASSERT_TRUE(MergeBytes(field, part));
    }
  }

  void AddRandomEntry(Message* message) {
    Entry* const entry = AddEntry(message);
    SetNumber<field::term>(entry, Number());
    SetNumber<field::index>(entry, Number());
    SetNumber<TypeField<Entry>>(entry, random_() % 3);
    SetBytes<field::data>(entry, Bytes());
    if constexpr (kHas<field::context, Entry>) {
      if (OneIn(2)) SetBytes<field::context>(entry, Bytes());
    }
    if (OneIn(5)) AddUnknownField(entry);
  }

  Message RandomMessage() {
    Message message = AppendOf(0, 0);
    SetNumber<field::to>(&message, Number());
    SetNumber<field::from>(&message, Number());
    SetNumber<field::term>(&message, Number());
    SetNumber<LogTermField<Message>>(&message, Number());
    SetNumber<field::index>(&message, Number());
    SetNumber<field::commit>(&message, Number());
    SetNumber<field::reject>(&message, random_() % 2);
    SetNumber<RejectHintField<Message>>(&message, Number());
    if (OneIn(3)) SetBytes<field::context>(&message, Bytes() + "c");
    if constexpr (kHas<field::request_snapshot, Message>) {
      if (OneIn(10)) SetNumber<field::request_snapshot>(&message, Number());
    }
    if (OneIn(10)) AddUnknownField(&message);
    for (uint64_t count = random_() % (OneIn(20) ? 100 : 4); count > 0; --count) {
      AddRandomEntry(&message);
    }
    return message;
  }

  // Does what a Raft may do with its argument.
  void Change(Message* message) {
    auto& entries = *MutableEntries(message);
    if (OneIn(8)) {
      kept_ = std::move(*message);
    } else if (OneIn(8)) {
      AddRandomEntry(message);
    } else if (OneIn(3) && !entries.empty()) {
      Message other = AppendOf(0, 0);
      AddRandomEntry(&other);
      std::swap(*entries.begin(), *MutableEntries(&other)->begin());
    }
  }

  std::mt19937_64 random_{ProgramSeed()};
  ViewStorage storage_;
  SpareEntries<Message, Fields> spare_;
  Message kept_;
};

using Messages =
    ::testing::Types<raftpb::Message, ports::Message, odd_ports::LongTag, odd_ports::DefaultContext,
                     Plain<std::string>, Plain<std::vector<uint8_t>>>;
TYPED_TEST_SUITE(SpareEntriesTest, Messages);

TYPED_TEST(SpareEntriesTest, EachRandomMessageArrivesAsItWasSent) {
  for (int i = 0; i < 5000; ++i) {
    const TypeParam sent = this->RandomMessage();
    std::string got;
    this->Carry(sent, [&](TypeParam&& message) {
      got = TextOf(message);
      this->Change(&message);
    });
    ASSERT_TRUE(got == TextOf(sent)) << "message " << i << " of the seed " << ProgramSeed();
  }
}

TYPED_TEST(SpareEntriesTest, NextAppendHasTheMemoryOfSmallEntries) {
  for (const size_t entries : {1, 64, 1000}) {
    this->Carry(this->AppendOf(entries, 900), [](const TypeParam&) {});
    this->Carry(this->AppendOf(0, 0), [](const TypeParam&) {});
    EXPECT_GE(this->NextCapacity(entries), 900u) << entries;
  }
}

TYPED_TEST(SpareEntriesTest, MemoryOfLargeEntriesDoesNotStay) {
  for (const auto& [entries, bytes] : {std::pair(1, 1 << 20), {100, 8000}, {2000, 900}}) {
    this->Carry(this->AppendOf(entries, bytes), [](const TypeParam&) {});
    EXPECT_LT(this->NextCapacity(entries), 900u) << entries;
  }
}

TYPED_TEST(SpareEntriesTest, LargeEntryThatTheRaftSwapsInDoesNotStay) {
  const std::function<void(TypeParam*, TypeParam*)> swaps[] = {
      [](TypeParam* a, TypeParam* b) { std::swap(*a, *b); },
      [](TypeParam* a, TypeParam* b) {
        std::swap(*MutableEntries(a)->begin(), *MutableEntries(b)->begin());
      }};
  for (const auto& swap : swaps) {
    TypeParam large = this->AppendOf(1, 1 << 20);
    this->Carry(this->AppendOf(1, 100), [&](TypeParam&& message) { swap(&message, &large); });
    EXPECT_LT(this->NextCapacity(1), 900u);
  }
}

using SpareExtraTest = SpareEntriesTest<odd_ports::DefaultContext>;

TEST_F(SpareExtraTest, MemoryOfALargeFurtherFieldDoesNotStay) {
  odd_ports::DefaultContext large = AppendOf(1, 100);
  large.mutable_entries(0)->set_index(5);
  large.mutable_entries(0)->set_extra(std::string(1 << 20, 'x'));
  const auto expect_small = [](const odd_ports::DefaultContext& message) {
    EXPECT_LT(message.entries(0).extra().capacity(), 900u);
  };
  Carry(large, [](const odd_ports::DefaultContext&) {});
  Carry(AppendOf(1, 100), expect_small);
  Carry(AppendOf(1, 100), [&](odd_ports::DefaultContext&& message) {
    message.mutable_entries(0)->Swap(large.mutable_entries(0));
  });
  Carry(AppendOf(1, 100), expect_small);
}

TEST_F(SpareExtraTest, ManyFurtherFieldsEndTheUseOfTheEntries) {
  odd_ports::DefaultContext append = AppendOf(1, 100);
  append.mutable_entries(0)->set_extra(std::string(1100, 'x'));  // Passes the limit every 27 times.
  int renewals = 0;
  for (int i = 0; i < 100; ++i) {
    Carry(append, [](const odd_ports::DefaultContext&) {});
    Carry(AppendOf(1, 100), [&](const odd_ports::DefaultContext& message) {
      renewals += message.entries(0).extra().capacity() < 1000 ? 1 : 0;
    });
  }
  EXPECT_EQ(renewals, 3);
}

TEST_F(SpareExtraTest, BufferThatTheRaftPutsIntoAFurtherFieldDoesNotStay) {
  Carry(AppendOf(1, 100), [](odd_ports::DefaultContext&& message) {
    message.mutable_entries(0)->mutable_extra()->reserve(1 << 20);
  });
  size_t capacity = 0;
  for (int i = 0; i < 520; ++i) {
    Carry(AppendOf(1, 100), [&](const odd_ports::DefaultContext& message) {
      capacity = message.entries(0).extra().capacity();
    });
  }
  EXPECT_LT(capacity, 900u);
}

using DefaultDataTest = SpareEntriesTest<odd_ports::DefaultData>;

TEST_F(DefaultDataTest, ContextArrivesBesideDataThatIsNotSet) {
  for (const size_t bytes : {4, 25, 100}) {
    odd_ports::DefaultData append = AppendOf(0, 0);
    append.add_entries()->set_context(std::string(bytes, 'c'));
    Carry(append, [&](const odd_ports::DefaultData& message) {
      EXPECT_EQ(message.entries(0).context(), append.entries(0).context());
      EXPECT_EQ(message.entries(0).data(), append.entries(0).data());
    });
  }
}

TEST_F(DefaultDataTest, EmptyContextOfAMessageDoesNotBecomeItsDefault) {
  odd_ports::DefaultData append = AppendOf(1, 10);
  append.set_context("");
  Carry(append, [](const odd_ports::DefaultData& message) { EXPECT_EQ(message.context(), ""); });
}

}  // namespace
}  // namespace hawser::raft_network_internal
