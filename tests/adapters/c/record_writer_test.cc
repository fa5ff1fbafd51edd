#include "adapters/c/record_writer.h"

#include <string>

#include "gtest/gtest.h"

namespace hawser {
namespace {

// Nobody takes the records while a node stops, which can last long.
TEST(RecordWriterTest, MessagesOfStoppingNodeAreLimited) {
  RecordWriter writer;
  const std::string data(1 << 20, 'd');
  EntryView entry;
  entry.data = data;
  MessageView message;
  message.type = MessageType::kApp;
  message.entries = {&entry, 1};
  const auto size_after = [&](int messages) {
    for (int i = 0; i < messages; ++i) writer.OnMessage(1, 0, message, Lease());
    RecordBuffer records;
    writer.TakeKept(&records);
    return records.size();
  };
  constexpr size_t kLimit = RecordWriter::kLimitedBytesMax;
  EXPECT_GT(size_after(20), kLimit + 2 * data.size());
  writer.LimitRecords();
  const size_t limited = size_after(100);
  EXPECT_GT(limited, kLimit);
  EXPECT_LT(limited, kLimit + 2 * data.size());
}

}  // namespace
}  // namespace hawser
