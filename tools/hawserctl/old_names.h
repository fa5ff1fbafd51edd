#ifndef HAWSER_TOOLS_HAWSERCTL_OLD_NAMES_H_
#define HAWSER_TOOLS_HAWSERCTL_OLD_NAMES_H_

// Keeps scripts working that read the JSON output of version 0.1.

#include <google/protobuf/struct.pb.h>

namespace hawser::ctl {

// Adds every field again with its name in camel case, which version 0.1 has used.
void AddOldNames(google::protobuf::Value* value);

}  // namespace hawser::ctl

#endif  // HAWSER_TOOLS_HAWSERCTL_OLD_NAMES_H_
