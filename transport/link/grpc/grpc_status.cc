#include "transport/link/grpc/grpc_status.h"

#include <cstdint>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "transport/wire/clean_text.h"

namespace hawser {
namespace {

// Describes a response that does not come from a gRPC server.
std::string DescribeForeign(const GrpcHeaders& headers) {
  const std::string status = CleanText(headers.status);
  // Proxies respond with these statuses while the server behind them cannot be reached.
  if (status == "429" || status == "502" || status == "503" || status == "504") {
    return absl::StrCat("the peer is unavailable: a proxy has responded with HTTP status ", status);
  }
  if (status != "200") return absl::StrCat("the peer is not a gRPC server: HTTP status ", status);
  return absl::StrCat("the peer is not a gRPC server: HTTP status 200, content type \"",
                      CleanText(headers.content_type), "\"");
}

}  // namespace

int GrpcStatusOf(CloseReason reason) {
  if (IsIntended(reason)) return 0;
  switch (reason) {
    case CloseReason::kNone:
    case CloseReason::kSupersededIncarnation:
      return 0;
    case CloseReason::kHelloTimeout:
    case CloseReason::kPeerSilent:
      return 4;  // DEADLINE_EXCEEDED
    case CloseReason::kPeerRemoved:
    case CloseReason::kUnknownPeer:
      return 7;  // PERMISSION_DENIED
    case CloseReason::kCreditOverrun:
    case CloseReason::kFrameTooLarge:
    case CloseReason::kMessageTooLarge:
    case CloseReason::kResourceExhausted:
    case CloseReason::kLeaseLimit:
    case CloseReason::kCallLimit:
      return 8;  // RESOURCE_EXHAUSTED
    case CloseReason::kWrongCluster:
    case CloseReason::kWrongNode:
    case CloseReason::kOwnId:
    case CloseReason::kDuplicateNode:
    case CloseReason::kVersionMismatch:
    case CloseReason::kNotBuilt:
      return 9;  // FAILED_PRECONDITION
    case CloseReason::kInternal:
      return 13;  // INTERNAL
    case CloseReason::kLinkError:
      return 14;  // UNAVAILABLE
    case CloseReason::kUnauthenticated:
      return kGrpcUnauthenticated;
    default:
      return 3;  // INVALID_ARGUMENT
  }
}

bool IsGrpcContent(const GrpcHeaders& headers) {
  return absl::StartsWith(headers.content_type, "application/grpc");
}

std::string EncodeGrpcMessage(absl::string_view text) {
  constexpr char kDigits[] = "0123456789ABCDEF";
  std::string encoded;
  for (const char c : text) {
    const auto byte = static_cast<uint8_t>(c);
    if (byte >= 0x20 && byte <= 0x7e && c != '%') {
      encoded.push_back(c);
    } else {
      encoded.append({'%', kDigits[byte >> 4], kDigits[byte & 15]});
    }
  }
  return encoded;
}

std::string DecodeGrpcMessage(absl::string_view value) {
  const auto is_digit = [value](size_t at) {
    return at < value.size() && absl::ascii_isxdigit(static_cast<unsigned char>(value[at]));
  };
  std::string text;
  for (size_t i = 0; i < value.size(); ++i) {
    // A "%" without two digits stands for itself.
    if (value[i] == '%' && is_digit(i + 1) && is_digit(i + 2)) {
      text.push_back(
          static_cast<char>(std::stoi(std::string(value.substr(i + 1, 2)), nullptr, 16)));
      i += 2;
    } else {
      text.push_back(value[i]);
    }
  }
  return CleanText(text);
}

GrpcResponse InterpretResponse(const GrpcHeaders& headers) {
  GrpcResponse response;
  // Trailers have no HTTP status. Statuses below 200 precede the actual response.
  const bool has_body = !headers.status.empty() && !absl::StartsWith(headers.status, "1");
  response.is_grpc = !has_body || (headers.status == "200" && IsGrpcContent(headers));
  if (!headers.grpc_status.empty() && headers.grpc_status != "0") {
    response.reason = headers.grpc_status == absl::StrCat(kGrpcUnauthenticated)
                          ? CloseReason::kUnauthenticated
                          : CloseReason::kLinkError;
    response.text = absl::StrCat("gRPC status ", CleanText(headers.grpc_status), ": ",
                                 DecodeGrpcMessage(headers.grpc_message));
    if (headers.grpc_status == "12") {  // UNIMPLEMENTED
      response.text = absl::StrCat(
          "the address is not a Hawser peer port, but may be that of an admin server (",
          absl::StripSuffix(response.text, ": "), ")");
    }
  } else if (!response.is_grpc) {
    response.reason = CloseReason::kLinkError;
    response.text = DescribeForeign(headers);
  }
  return response;
}

}  // namespace hawser
