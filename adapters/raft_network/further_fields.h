#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_FURTHER_FIELDS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_FURTHER_FIELDS_H_

// FurtherFields has the fields of a port's message for which a MessageView has no place.

#include <string>
#include <vector>

namespace hawser {

// The bytes have any format, and travel with their message or entry, also if an append is split.
// Empty bytes cost nothing. The codec does not predict a message whose `of_message` has bytes.
struct FurtherFields {
  std::string of_message;
  std::vector<std::string> of_entries;  // Is empty, or has one element for each entry.
};

// How many fields the plain structs of a port have beyond those that plain_fields.h lists.
struct FurtherFieldCounts {
  int of_message = 0;
  int of_entry = 0;
  int of_snapshot = 0;
  int of_metadata = 0;
  int of_conf_state = 0;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_FURTHER_FIELDS_H_
