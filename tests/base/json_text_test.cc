// Tests the JSON of protobuf messages, and its errors.

#include "base/json_text.h"

#include <google/protobuf/duration.pb.h>
#include <google/protobuf/source_context.pb.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <limits>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/match.h"

namespace hawser {
namespace {

TEST(JsonTextTest, EmptyFieldIsPrintedWithTheNameInItsProto) {
  const google::protobuf::SourceContext message;
  EXPECT_EQ(JsonText(message, /*compact=*/true).value(), "{\"file_name\":\"\"}\n");
  EXPECT_EQ(JsonText(message, /*compact=*/false).value(), "{\n \"file_name\": \"\"\n}\n");
}

TEST(JsonTextTest, ValueWithoutAFormInJsonIsAnError) {
  google::protobuf::Duration message;
  message.set_seconds(std::numeric_limits<int64_t>::max());
  const absl::StatusOr<std::string> json = JsonText(message, /*compact=*/true);
  ASSERT_FALSE(json.ok());
  EXPECT_TRUE(absl::StartsWith(json.status().message(), "cannot convert google.protobuf.Duration"));
}

}  // namespace
}  // namespace hawser
