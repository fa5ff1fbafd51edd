#include "tools/hawserctl/old_names.h"

#include <string>

#include "absl/strings/ascii.h"

namespace hawser::ctl {
namespace {

// Returns "selfTest" for "self_test".
std::string CamelCase(const std::string& name) {
  std::string out;
  for (size_t i = 0; i < name.size(); ++i) {
    out.push_back(name[i] == '_' ? absl::ascii_toupper(name[++i]) : name[i]);
  }
  return out;
}

}  // namespace

void AddOldNames(google::protobuf::Value* value) {
  for (int i = 0; i < value->list_value().values_size(); ++i) {
    AddOldNames(value->mutable_list_value()->mutable_values(i));
  }
  const google::protobuf::Struct before = value->struct_value();
  for (auto [name, field] : before.fields()) {
    AddOldNames(&field);
    auto& fields = *value->mutable_struct_value()->mutable_fields();
    fields[CamelCase(name)] = fields[name] = field;
  }
}

}  // namespace hawser::ctl
