#include "admin/diagnosis/remote_text.h"

#include <google/protobuf/descriptor.h>

#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/clean_text.h"
#include "transport/link/address.h"

namespace hawser::admin {
namespace {

using google::protobuf::FieldDescriptor;

std::string WholeCleanText(const std::string& text) { return CleanText(text, text.size()); }

void CleanStrings(const FieldDescriptor* field, google::protobuf::Message* message) {
  const google::protobuf::Reflection* const fields = message->GetReflection();
  if (!field->is_repeated()) {
    return fields->SetString(message, field, WholeCleanText(fields->GetString(*message, field)));
  }
  for (int i = 0; i < fields->FieldSize(*message, field); ++i) {
    fields->SetRepeatedString(message, field, i,
                              WholeCleanText(fields->GetRepeatedString(*message, field, i)));
  }
}

void CleanMessages(const FieldDescriptor* field, google::protobuf::Message* message) {
  const google::protobuf::Reflection* const fields = message->GetReflection();
  if (!field->is_repeated()) return CleanTexts(fields->MutableMessage(message, field));
  for (int i = 0; i < fields->FieldSize(*message, field); ++i) {
    CleanTexts(fields->MutableRepeatedMessage(message, field, i));
  }
}

}  // namespace

void CleanTexts(google::protobuf::Message* message) {
  std::vector<const FieldDescriptor*> present;
  message->GetReflection()->ListFields(*message, &present);
  for (const FieldDescriptor* const field : present) {
    if (field->type() == FieldDescriptor::TYPE_STRING) CleanStrings(field, message);
    if (field->type() == FieldDescriptor::TYPE_MESSAGE) CleanMessages(field, message);
  }
}

bool IsHostPort(absl::string_view address) {
  // ParseAddress also accepts other spellings, for example with white space.
  const absl::StatusOr<Address> parsed = ParseAddress(address);
  return parsed.ok() && parsed->ToString() == address && address[0] != '-';
}

std::string HostPortOf(const std::string& address) {
  const size_t scheme_end = address.rfind("://");
  const size_t begin = scheme_end == std::string::npos ? 0 : scheme_end + 3;
  const std::string part = address.substr(begin, address.find('/', begin) - begin);
  return IsHostPort(part) || IsHostPort(absl::StrCat(part, ":1")) ? part : "";
}

}  // namespace hawser::admin
