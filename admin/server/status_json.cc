#include <google/protobuf/util/json_util.h>

#include <string>

#include "admin/admin_server.h"
#include "admin/server/stream_proto.h"
#include "base/check.h"

namespace hawser::admin {

std::string DescribeAsJson(const TransportStatus& status) {
  StreamList list;
  FillNode(status, list.mutable_node());
  for (const PeerStatus& peer : status.peers) FillStream(peer, list.add_streams());
  ApplyMembers(&list);
  google::protobuf::util::JsonPrintOptions options;
  options.preserve_proto_field_names = true;
  std::string json;
  HAWSER_CHECK(google::protobuf::util::MessageToJsonString(list, &json, options).ok());
  return json;
}

}  // namespace hawser::admin
