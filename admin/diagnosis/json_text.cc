#include "admin/diagnosis/json_text.h"

#include <google/protobuf/util/json_util.h>

namespace hawser::admin {

std::string JsonText(const google::protobuf::Message& message, bool compact) {
  google::protobuf::util::JsonPrintOptions options;
  options.add_whitespace = !compact;
#if GOOGLE_PROTOBUF_VERSION >= 5026000
  options.always_print_fields_with_no_presence = true;
#else
  options.always_print_primitive_fields = true;
#endif
  options.preserve_proto_field_names = true;
  std::string text;
  if (!google::protobuf::util::MessageToJsonString(message, &text, options).ok()) text = "{}";
  return compact ? text + "\n" : text;
}

}  // namespace hawser::admin
