#include "tests/integration/etcd_raft/raw_node.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/check.h"
#include "base/little_endian.h"

namespace hawser::etcd_raft {
namespace {

template <typename Proto>
Proto Parse(const std::string& bytes) {
  Proto proto;
  HAWSER_CHECK(proto.ParseFromString(bytes));
  return proto;
}

void AppendSize(uint32_t size, std::string* bytes) {
  char encoded[sizeof(size)];
  StoreLittle(size, encoded);
  bytes->append(encoded, sizeof(encoded));
}

uint32_t ReadSize(ChildProcess* server) {
  return LoadLittle<uint32_t>(server->Read(sizeof(uint32_t)).data());
}

}  // namespace

RawNode::RawNode(uint64_t id, const std::string& log, const RaftConfig& config)
    : server_({
          absl::StrCat("tests/integration/etcd_raft/servers/etcd_raft_", config.version),
          absl::StrCat("-id=", id),
          absl::StrCat("-log=", log),
          absl::StrCat("-election_ticks=", config.election_ticks),
          absl::StrCat("-check_quorum=", config.check_quorum),
          absl::StrCat("-window=", config.window),
          absl::StrCat("-append_bytes_max=", config.append_bytes_max),
      }) {}

void RawNode::Bootstrap(const std::vector<uint64_t>& voters) {
  Change({"bootstrap", absl::StrJoin(voters, " ")});
}

void RawNode::Initialize(const raftpb::Snapshot& snapshot, const raftpb::HardState& state) {
  Change({"initialize", snapshot.SerializeAsString(), state.SerializeAsString()});
}

void RawNode::Tick() { Change({"tick"}); }

void RawNode::Campaign() { Change({"campaign"}); }

void RawNode::TransferLeader(uint64_t to) { Change({"transfer_leader", absl::StrCat(to)}); }

void RawNode::Step(const raftpb::Message& message) {
  Change({"step", message.SerializeAsString()});
}

void RawNode::Propose(const std::string& data) { Change({"propose", data}); }

void RawNode::ProposeConfChange(const raftpb::ConfChangeV2& change) {
  Change({"propose_change", change.SerializeAsString()});
}

raftpb::ConfState RawNode::ApplyConfChange(const raftpb::Entry& entry) {
  return Parse<raftpb::ConfState>(Change({"apply_change", entry.SerializeAsString()}).at(0));
}

void RawNode::ReportUnreachable(uint64_t peer) {
  Change({"report_unreachable", absl::StrCat(peer)});
}

void RawNode::ReportSnapshot(uint64_t peer, bool succeeded) {
  Change({succeeded ? "report_snapshot_finish" : "report_snapshot_failure", absl::StrCat(peer)});
}

RaftStatus RawNode::Status() {
  const Response fields = Call({"status"});
  return {std::stoull(fields.at(0)), std::stoull(fields.at(1)), std::stoull(fields.at(2))};
}

raftpb::HardState RawNode::HardState() {
  return Parse<raftpb::HardState>(Call({"hard_state"}).at(0));
}

uint64_t RawNode::Matched(uint64_t peer) {
  return std::stoull(Call({"matched", absl::StrCat(peer)}).at(0));
}

std::optional<Ready> RawNode::TakeReady() {
  if (!std::exchange(may_have_ready_, false)) return std::nullopt;
  const Response fields = Call({"take_ready"});
  if (fields.empty()) return std::nullopt;
  Ready ready;
  auto field = fields.begin();
  auto snapshot = Parse<raftpb::Snapshot>(*field++);
  if (snapshot.metadata().index() != 0) ready.snapshot = std::move(snapshot);
  const size_t messages = std::stoull(*field++);
  while (ready.messages.size() < messages) {
    ready.messages.push_back(Parse<raftpb::Message>(*field++));
  }
  while (field != fields.end()) ready.committed_entries.push_back(Parse<raftpb::Entry>(*field++));
  return ready;
}

void RawNode::SaveReady() { Call({"save_ready"}); }

void RawNode::Advance() { Change({"advance"}); }

raftpb::Snapshot RawNode::Snapshot() { return Parse<raftpb::Snapshot>(Call({"snapshot"}).at(0)); }

void RawNode::CreateSnapshot(uint64_t index, const raftpb::ConfState& members,
                             const std::string& data) {
  raftpb::Snapshot snapshot;
  snapshot.mutable_metadata()->set_index(index);
  *snapshot.mutable_metadata()->mutable_conf_state() = members;
  snapshot.set_data(data);
  Call({"create_snapshot", snapshot.SerializeAsString()});
}

void RawNode::Compact(uint64_t index) { Call({"compact", absl::StrCat(index)}); }

RawNode::Response RawNode::Call(const Request& request) {
  encoded_request_.clear();
  AppendSize(request.size(), &encoded_request_);
  for (const absl::string_view field : request) {
    AppendSize(field.size(), &encoded_request_);
    absl::StrAppend(&encoded_request_, field);
  }
  server_.Write(encoded_request_);
  Response response(ReadSize(&server_));
  for (std::string& field : response) field = server_.Read(ReadSize(&server_));
  return response;
}

RawNode::Response RawNode::Change(const Request& request) {
  may_have_ready_ = true;
  return Call(request);
}

}  // namespace hawser::etcd_raft
