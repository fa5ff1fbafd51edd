#include "bench/replication/peer_text.h"

#include <vector>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/clean_text.h"
#include "google/protobuf/descriptor.h"

namespace hawser::bench {
namespace {

std::string PrintableText(const std::string& text, LineBreaks line_breaks) {
  if (line_breaks == LineBreaks::kReplaced) return CleanText(text, text.size());
  std::vector<std::string> lines = absl::StrSplit(text, '\n');
  for (std::string& line : lines) line = CleanText(line, line.size());
  return absl::StrJoin(lines, "\n");
}

void MakePrintable(LineBreaks line_breaks, google::protobuf::Message* message) {
  using Field = google::protobuf::FieldDescriptor;
  const google::protobuf::Reflection& access = *message->GetReflection();
  std::vector<const Field*> fields;
  access.ListFields(*message, &fields);
  for (const Field* const field : fields) {
    const bool is_text = field->cpp_type() == Field::CPPTYPE_STRING;
    if (!is_text && field->cpp_type() != Field::CPPTYPE_MESSAGE) continue;
    if (field->is_repeated()) {
      for (int i = 0; i < access.FieldSize(*message, field); ++i) {
        if (is_text) {
          const std::string text = access.GetRepeatedString(*message, field, i);
          access.SetRepeatedString(message, field, i, PrintableText(text, line_breaks));
        } else {
          MakePrintable(line_breaks, access.MutableRepeatedMessage(message, field, i));
        }
      }
    } else if (is_text) {
      const std::string text = access.GetString(*message, field);
      access.SetString(message, field, PrintableText(text, line_breaks));
    } else {
      MakePrintable(line_breaks, access.MutableMessage(message, field));
    }
  }
}

}  // namespace

bool ParsePrintable(const std::string& bytes, LineBreaks line_breaks,
                    google::protobuf::Message* message) {
  if (!message->ParseFromString(bytes)) return false;
  MakePrintable(line_breaks, message);
  return true;
}

}  // namespace hawser::bench
