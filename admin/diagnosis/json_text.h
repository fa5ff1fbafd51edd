#ifndef HAWSER_ADMIN_DIAGNOSIS_JSON_TEXT_H_
#define HAWSER_ADMIN_DIAGNOSIS_JSON_TEXT_H_

// The JSON that the HTTP server and hawserctl have in common.

#include <google/protobuf/message.h>

#include <string>

namespace hawser::admin {

// Returns `message` with the field names of its .proto, including fields that are 0 or empty. The
// text ends with a newline, which is the only one if it is `compact`.
std::string JsonText(const google::protobuf::Message& message, bool compact);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_DIAGNOSIS_JSON_TEXT_H_
