#ifndef HAWSER_ADMIN_DIAGNOSIS_REMOTE_TEXT_H_
#define HAWSER_ADMIN_DIAGNOSIS_REMOTE_TEXT_H_

// Makes the texts and addresses that other nodes have chosen safe to print.

#include <google/protobuf/message.h>

#include <string>

#include "absl/strings/string_view.h"

namespace hawser::admin {

// Replaces the characters that are unsafe for logs and terminals in all strings of `message`, and
// of the messages in it.
void CleanTexts(google::protobuf::Message* message);

// True if `address` is "host:port", and neither a shell nor a command takes it for something else.
bool IsHostPort(absl::string_view address);

// Returns the "host:port" or "host" in the address of a peer, or "" if there is none. An address
// that the application dials can have schemes before it, and a path after it.
std::string HostPortOf(const std::string& address);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_DIAGNOSIS_REMOTE_TEXT_H_
