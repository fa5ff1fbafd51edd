#ifndef HAWSER_BASE_JSON_TEXT_H_
#define HAWSER_BASE_JSON_TEXT_H_

// The JSON that the HTTP server, hawserctl and the benchmarks have in common.

#include <google/protobuf/message.h>
#include <google/protobuf/stubs/common.h>
#include <google/protobuf/util/json_util.h>

#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"

namespace hawser {

// Returns `message` with the field names of its .proto, including fields that are 0 or empty. The
// text ends with a newline, which is the only one if it is `compact`. Returns an error if a value
// has no form in JSON.
inline absl::StatusOr<std::string> JsonText(const google::protobuf::Message& message,
                                            bool compact) {
  google::protobuf::util::JsonPrintOptions options;
  options.add_whitespace = !compact;
#if GOOGLE_PROTOBUF_VERSION >= 5026000
  options.always_print_fields_with_no_presence = true;
#else
  options.always_print_primitive_fields = true;
#endif
  options.preserve_proto_field_names = true;
  std::string text;
  // Older versions of protobuf have their own type of status.
  const auto status = google::protobuf::util::MessageToJsonString(message, &text, options);
  if (!status.ok()) {
    return absl::InternalError(
        absl::StrCat("cannot convert ", message.GetTypeName(), " to JSON: ", status.ToString()));
  }
  if (compact) text += '\n';
  return text;
}

}  // namespace hawser

#endif  // HAWSER_BASE_JSON_TEXT_H_
