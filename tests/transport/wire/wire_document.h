#ifndef HAWSER_TESTS_TRANSPORT_WIRE_WIRE_DOCUMENT_H_
#define HAWSER_TESTS_TRANSPORT_WIRE_WIRE_DOCUMENT_H_

// Parses the examples and tables of docs/reference/wire_format.md.

#include <map>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "transport/wire/frame.h"

namespace hawser {

// An example, with the frame type and the header fields that the document states for it.
struct WireExample {
  std::string name;
  std::string type;  // Empty if the example is not a frame.
  std::map<std::string, std::string> fields;
  std::string bytes;

  absl::string_view body() const { return absl::string_view(bytes).substr(kFrameHeaderBytes); }
  // Returns the header that `type` and `fields` describe.
  FrameHeader Header() const;
};

// Reads the document in the constructor. Fails the test if the document cannot be parsed.
class WireDocument {
 public:
  WireDocument();

  const std::vector<WireExample>& examples() const { return examples_; }
  // Returns the example `name`. If there is none, fails the test and returns an example of zeros.
  const WireExample& Get(absl::string_view name) const;
  // Returns the rows of all tables, divided into cells.
  const std::vector<std::vector<std::string>>& rows() const { return rows_; }

 private:
  void ReadExampleLine(absl::string_view line);
  void ReadBytes(const std::vector<absl::string_view>& words);
  void ReadRow(absl::string_view line);

  std::vector<WireExample> examples_;
  std::vector<std::vector<std::string>> rows_;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_TRANSPORT_WIRE_WIRE_DOCUMENT_H_
