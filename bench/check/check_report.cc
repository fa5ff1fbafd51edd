#include "bench/check/check_report.h"

#include <arpa/inet.h>

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace hawser::bench::check {
namespace {

constexpr char kAddressCharacters[] = "0123456789abcdefABCDEF.:";
// udev can name a device after its MAC address or its GUID, as in enx0002c9a1b2c3.
constexpr size_t kMacDigits = 12;

// Returns the length of the MAC address or GUID with which `text` begins, or 0. Colons or hyphens
// can separate its digits.
size_t HardwareAddressLength(absl::string_view text) {
  size_t digits = 0;
  size_t length = 0;
  for (size_t i = 0; i < text.size(); ++i) {
    if (absl::ascii_isxdigit(text[i])) {
      ++digits;
      length = i + 1;
    } else if (digits == 0 || (text[i] != ':' && text[i] != '-')) {
      break;
    }
  }
  return digits >= kMacDigits ? length : 0;
}

// Returns the length of the longest IP address with which `text` begins, or 0.
size_t IpAddressLength(absl::string_view text) {
  std::string word(text.substr(0, text.find_first_not_of(kAddressCharacters)));
  for (in6_addr bytes; word.size() > 2; word.pop_back()) {
    if (inet_pton(AF_INET, word.c_str(), &bytes) == 1) return word.size();
    if (inet_pton(AF_INET6, word.c_str(), &bytes) == 1) return word.size();
  }
  return 0;
}

}  // namespace

std::string WithoutAddresses(absl::string_view text) {
  std::string result;
  while (!text.empty()) {
    const size_t length = std::max(HardwareAddressLength(text), IpAddressLength(text));
    absl::StrAppend(&result, length > 0 ? "ADDRESS" : text.substr(0, 1));
    text.remove_prefix(std::max<size_t>(length, 1));
  }
  return result;
}

void CheckReport::BeginStep(absl::string_view heading) {
  Append(absl::StrCat("\n", ++steps_, ". ", heading, "\n"));
}

void CheckReport::Add(absl::string_view line) {
  Append(absl::StrCat("    ", WithoutAddresses(line), "\n"));
}

void CheckReport::AddMachine(int number, const MachineFacts& facts) {
  is_rehearsal_ |= facts.emulated();
  Append(absl::StrCat("    Machine ", number, ":\n"));
  // The version of a firmware can look like an address, so these lines stay as they are.
  for (const absl::string_view line :
       absl::StrSplit(facts.description(), '\n', absl::SkipEmpty())) {
    Append(absl::StrCat("      ", line, "\n"));
  }
}

void CheckReport::Append(const std::string& text) {
  body_ += text;
  print_(text);
}

Outcome CheckReport::Finish(const absl::Status& status) const {
  Outcome outcome;
  std::string verdict = is_rehearsal_ ? "PASSED" : "PASSED: Hawser works on this fabric.";
  if (absl::IsFailedPrecondition(status)) {
    outcome.set_exit_code(kExitNotReady);
    verdict = absl::StrCat("NOT READY: ", status.message());
  } else if (!status.ok()) {
    outcome.set_exit_code(kExitFault);
    verdict = absl::StrCat("FAULT OF HAWSER: ", status.message());
  }
  if (is_rehearsal_) {
    verdict += "\nThis was a rehearsal on the emulated card. It says nothing about hardware.";
  }
  outcome.set_report(absl::StrCat(WithoutAddresses(verdict), "\n\n", title_, "\n", body_));
  return outcome;
}

}  // namespace hawser::bench::check
