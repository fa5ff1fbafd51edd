#include "bench/report/json_file.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <system_error>

#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/json_text.h"
#include "bench/report/table.h"

namespace hawser::bench {

std::string ResolveUserPath(const std::string& path) {
  const char* const directory = std::getenv("BUILD_WORKING_DIRECTORY");
  if (directory == nullptr || path.empty() || absl::StartsWith(path, "/")) return path;
  return absl::StrCat(directory, "/", path);
}

absl::Status JsonFile::Open(const std::string& path) {
  path_ = ResolveUserPath(path);
  if (path_.empty()) return absl::OkStatus();
  file_.open(path_, std::ios::app);
  if (file_) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat("--json: cannot write ", path_));
}

bool JsonFile::HasEarlierResult() const {
  std::error_code error;
  return std::filesystem::file_size(path_, error) > 0 && !error;
}

absl::Status JsonFile::Write(const google::protobuf::Message& results) {
  if (!file_.is_open()) return absl::OkStatus();
  const absl::StatusOr<std::string> json = JsonText(results, /*compact=*/true);
  if (!json.ok()) return json.status();
  std::ofstream emptied(path_);
  emptied << *json << std::flush;
  if (!emptied) return absl::UnavailableError(absl::StrCat("--json: cannot write ", path_));
  std::printf("All results: %s\n", path_.c_str());
  return absl::OkStatus();
}

void SummarizeFields(const std::vector<const google::protobuf::Message*>& all,
                     google::protobuf::Message* median, google::protobuf::Message* min,
                     google::protobuf::Message* max) {
  const google::protobuf::Descriptor* const type = median->GetDescriptor();
  const google::protobuf::Reflection* const reflection = median->GetReflection();
  for (int i = 0; i < type->field_count(); ++i) {
    const google::protobuf::FieldDescriptor* const field = type->field(i);
    std::vector<double> values;
    for (const google::protobuf::Message* message : all) {
      if (field->has_presence() && !reflection->HasField(*message, field)) continue;
      values.push_back(reflection->GetDouble(*message, field));
    }
    if (values.size() < all.size()) continue;
    const auto [least, most] = std::minmax_element(values.begin(), values.end());
    reflection->SetDouble(min, field, *least);
    reflection->SetDouble(max, field, *most);
    reflection->SetDouble(median, field, Median(values));
  }
}

}  // namespace hawser::bench
