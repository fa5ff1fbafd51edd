#ifndef HAWSER_TRANSPORT_LINK_SECURITY_OPENSSL_ERROR_H_
#define HAWSER_TRANSPORT_LINK_SECURITY_OPENSSL_ERROR_H_

// Reports that OpenSSL does not work on this machine.

#include <openssl/err.h>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"

namespace hawser {

// Returns an error with OpenSSL's reason why `action` has failed, and clears this thread's errors.
inline absl::Status OpenSslError(absl::string_view action) {
  const char* detail = "";
  const auto error = ERR_peek_error_data(&detail, nullptr);
  const char* const reason = ERR_reason_error_string(error);
  absl::Status status = absl::FailedPreconditionError(
      absl::StrCat("OpenSSL cannot ", action, ": ", reason == nullptr ? "unknown reason" : reason,
                   *detail == '\0' ? "" : ": ", detail, "; check the providers in openssl.cnf"));
  ERR_clear_error();
  return status;
}

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_SECURITY_OPENSSL_ERROR_H_
