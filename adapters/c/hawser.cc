#include "adapters/c/hawser.h"

#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "absl/types/span.h"
#include "adapters/c/handles.h"
#include "adapters/c/layer.h"
#include "adapters/c/lent_entries.h"
#include "adapters/c/node.h"
#include "admin/admin_server.h"
#include "transport/transport.h"
#include "transport/wire/clean_text.h"

namespace {

using hawser::NodeUse;

constexpr char kNoNode[] = "the node was destroyed or never created";

// Writes `text` and a final 0 to a buffer of the caller, and cuts it off if necessary.
void CopyText(absl::string_view text, char* out, size_t bytes) {
  if (out == nullptr || bytes == 0) return;
  const size_t count = std::min(text.size(), bytes - 1);
  std::memcpy(out, text.data(), count);
  out[count] = 0;
}

// Returns the result of a C function, and writes the reason if it failed. Leaves out the middle of
// a long text, because the value that was refused comes first and the reason last.
int ReturnError(const absl::Status& status, char* error, size_t error_bytes) {
  std::string text(status.message());
  if (text.size() >= error_bytes && error_bytes > 16) {
    const size_t half = (error_bytes - 4) / 2;
    text = absl::StrCat(text.substr(0, half), "...", text.substr(text.size() - half));
  }
  if (error_bytes > 0) CopyText(hawser::CleanText(text, error_bytes - 1), error, error_bytes);
  return status.ok() ? 0 : -1;
}

std::vector<std::string> SplitAddresses(const char* addresses) {
  return absl::StrSplit(absl::NullSafeStringView(addresses), ',', absl::SkipEmpty());
}

// Marks all messages as refused, because there is no node that could send them.
int64_t RefuseAll(char* records, size_t bytes) {
  int64_t refused = 0;
  for (size_t at = 0; at < bytes; ++refused) {
    hawser_record header = {};
    if (bytes - at >= sizeof(header)) std::memcpy(&header, records + at, sizeof(header));
    if (header.bytes < sizeof(header) || header.bytes > bytes - at) return -1;
    header.result = HAWSER_STOPPED;
    std::memcpy(records + at, &header, sizeof(header));
    at += header.bytes;
  }
  return refused;
}

void CloseSockets(const hawser::HandedConnection& connection) {
  if (connection.socket >= 0) close(connection.socket);
  if (connection.network_socket >= 0 && connection.network_socket != connection.socket) {
    close(connection.network_socket);
  }
}

absl::Status AddConnection(hawser_node* handle, const hawser::HandedConnection& connection) {
  const NodeUse node(handle);
  if (node.valid()) return node->transport()->AddConnection(connection);
  CloseSockets(connection);
  return absl::NotFoundError(kNoNode);
}

// Ends a connection that cannot be added, and its dial.
absl::Status RefuseConnection(hawser_node* handle, const hawser::HandedConnection& connection,
                              const char* reason) {
  CloseSockets(connection);
  hawser_fail_dial(handle, connection.dial, reason, /*refused_by=*/nullptr);
  return absl::InvalidArgumentError(reason);
}

// Adds `connection`, whose bytes pass `layer`.
absl::Status AddLayeredConnection(hawser_node* handle, hawser::HandedConnection connection,
                                  const hawser_layer* layer) {
  connection.layer = hawser::CLayer::Create(layer);
  if (connection.layer != nullptr) return AddConnection(handle, connection);
  return RefuseConnection(handle, connection, "the layer or one of its functions is NULL");
}

hawser::GroupMember GroupMemberOf(const hawser_member& member) {
  return {member.node, member.votes != 0, member.name == nullptr ? "" : member.name};
}

}  // namespace

hawser_node* hawser_create(const char* options, char* error, size_t error_bytes) {
  absl::StatusOr<std::unique_ptr<hawser::CNode>> node =
      hawser::CNode::Create(absl::NullSafeStringView(options));
  absl::Status status = node.status();
  if (node.ok()) {
    hawser_node* const handle = hawser::OpenHandle(*std::move(node));
    if (handle != nullptr) return handle;
    status = absl::ResourceExhaustedError("this process has too many nodes");
  }
  ReturnError(status, error, error_bytes);
  return nullptr;
}

void hawser_stop(hawser_node* handle, uint32_t patience_ms) {
  const NodeUse node(handle);
  if (node.valid()) node->Stop(absl::Milliseconds(patience_ms));
}

void hawser_destroy(hawser_node* handle) { hawser::CloseHandle(handle); }

const char* hawser_listen_address(hawser_node* handle) {
  const NodeUse node(handle);
  return node.valid() ? handle->listen_address.c_str() : "";
}

int hawser_set_peer(hawser_node* handle, uint64_t peer, const char* addresses, char* error,
                    size_t error_bytes) {
  const NodeUse node(handle);
  if (!node.valid()) return ReturnError(absl::NotFoundError(kNoNode), error, error_bytes);
  const std::vector<std::string> list = SplitAddresses(addresses);
  absl::Status status = node->transport()->AddPeer(peer, list);
  if (absl::IsAlreadyExists(status)) status = node->transport()->UpdatePeer(peer, list);
  return ReturnError(status, error, error_bytes);
}

int hawser_set_peer_on_demand(hawser_node* handle, uint64_t peer, const char* addresses,
                              char* error, size_t error_bytes) {
  const NodeUse node(handle);
  if (!node.valid()) return ReturnError(absl::NotFoundError(kNoNode), error, error_bytes);
  return ReturnError(node->transport()->SetPeerOnDemand(peer, SplitAddresses(addresses)), error,
                     error_bytes);
}

int hawser_remove_peer(hawser_node* handle, uint64_t peer) {
  const NodeUse node(handle);
  return node.valid() && node->transport()->RemovePeer(peer).ok() ? 0 : -1;
}

int hawser_add_connection(hawser_node* handle, uint64_t dial, int fd, int network_fd,
                          const char* remote_address, char* error, size_t error_bytes) {
  const std::string remote(absl::NullSafeStringView(remote_address));
  return ReturnError(AddConnection(handle, {dial, fd, network_fd, remote}), error, error_bytes);
}

int hawser_add_layered_connection(hawser_node* handle, uint64_t dial, int fd, int network_fd,
                                  const char* remote_address, const hawser_layer* layer,
                                  char* error, size_t error_bytes) {
  const std::string remote(absl::NullSafeStringView(remote_address));
  return ReturnError(AddLayeredConnection(handle, {dial, fd, network_fd, remote}, layer), error,
                     error_bytes);
}

int hawser_add_proven_connection(hawser_node* handle, uint64_t peer, int fd, int network_fd,
                                 const char* remote_address, const hawser_layer* layer, char* error,
                                 size_t error_bytes) {
  const std::string remote(absl::NullSafeStringView(remote_address));
  hawser::HandedConnection connection = {/*dial=*/0, fd, network_fd, remote};
  connection.node = peer;
  absl::Status status;
  if (peer == 0) {
    connection.layer = hawser::CLayer::Create(layer);  // Calls `close` when it is released.
    status = RefuseConnection(handle, connection, "the proven id is 0");
  } else if (layer == nullptr) {
    status = AddConnection(handle, connection);
  } else {
    status = AddLayeredConnection(handle, connection, layer);
  }
  return ReturnError(status, error, error_bytes);
}

void hawser_fail_dial(hawser_node* handle, uint64_t dial, const char* text,
                      const char* refused_by) {
  const NodeUse node(handle);
  if (!node.valid()) return;
  node->transport()->FailDial(dial, absl::NullSafeStringView(text),
                              absl::NullSafeStringView(refused_by));
}

void hawser_set_removed(hawser_node* handle, const uint64_t* nodes, size_t count) {
  const NodeUse node(handle);
  if (!node.valid() || (nodes == nullptr && count > 0)) return;
  node->writer()->SetRemoved({nodes, nodes + count});
}

int64_t hawser_send(hawser_node* handle, void* records, size_t bytes) {
  if (bytes == 0) return 0;
  if (records == nullptr) return -1;
  const NodeUse node(handle);
  auto* const first = static_cast<char*>(records);
  return node.valid() ? node->Send(first, bytes) : RefuseAll(first, bytes);
}

int hawser_start_content(hawser_node* handle, void* record, int fd, uint32_t stall_ms,
                         uint64_t* id) {
  const NodeUse node(handle);
  auto* const bytes = static_cast<char*>(record);
  uint16_t result = bytes == nullptr ? HAWSER_MALFORMED : HAWSER_STOPPED;
  if (bytes != nullptr && node.valid()) {
    result = node->StartContent(bytes, fd, stall_ms, id);
  } else if (fd >= 0) {
    close(fd);
  }
  if (bytes == nullptr) return result;
  std::memcpy(bytes + offsetof(hawser_record, result), &result, sizeof(result));
  return result;
}

int hawser_finish_content(hawser_node* handle, uint64_t id, uint64_t bytes) {
  const NodeUse node(handle);
  return node.valid() && node->FinishContent(id, bytes) ? 0 : -1;
}

int hawser_open_content(hawser_node* handle, uint64_t id) {
  const NodeUse node(handle);
  return node.valid() ? node->OpenContent(id) : -1;
}

int hawser_content_complete(hawser_node* handle, uint64_t id, uint64_t bytes) {
  const NodeUse node(handle);
  return node.valid() && node->ContentComplete(id, bytes) ? 1 : 0;
}

int hawser_check_fast_election(hawser_node* handle, uint64_t lease_ms, char* error,
                               size_t error_bytes) {
  const NodeUse node(handle);
  if (!node.valid()) return ReturnError(absl::NotFoundError(kNoNode), error, error_bytes);
  if (ReturnError(node->options().ValidateLease(lease_ms), error, error_bytes) != 0) return -1;
  return node->options().fast_election == hawser::FastElection::kOff ? 0 : 1;
}

int hawser_set_members(hawser_node* handle, uint64_t group, const hawser_member* members,
                       size_t count, char* error, size_t error_bytes) {
  const NodeUse node(handle);
  if (!node.valid()) return ReturnError(absl::NotFoundError(kNoNode), error, error_bytes);
  if (members == nullptr && count != 0) {
    return ReturnError(absl::InvalidArgumentError("members is NULL"), error, error_bytes);
  }
  std::vector<hawser::GroupMember> list;
  for (const hawser_member& member : absl::MakeConstSpan(members, count)) {
    list.push_back(GroupMemberOf(member));
  }
  return ReturnError(node->transport()->SetMembers(group, std::move(list)), error, error_bytes);
}

int hawser_confirm_loss(hawser_node* handle, const hawser_event* loss, uint64_t last_log_term,
                        uint64_t last_log_index, uint64_t since_response_ms) {
  const NodeUse node(handle);
  if (!node.valid() || loss == nullptr) return 0;
  const hawser_record& record = loss->record;
  if (record.kind != HAWSER_LEADER_LOST || record.result >= hawser::kEvidenceCount) return 0;
  const bool forgets = node->transport()->ConfirmLoss(
      {record.group, record.node, loss->messages, static_cast<hawser::Evidence>(record.result)},
      {last_log_term, last_log_index, since_response_ms});
  return forgets ? 1 : 0;
}

void hawser_report_leader(hawser_node* handle, uint64_t group, uint64_t leader, uint64_t term) {
  const NodeUse node(handle);
  if (node.valid()) node->transport()->ReportLeader(group, leader, term);
}

void hawser_resign(hawser_node* handle) {
  const NodeUse node(handle);
  if (node.valid()) node->transport()->Resign();
}

int64_t hawser_receive(hawser_node* handle, void* buffer, size_t bytes, int timeout_ms) {
  const NodeUse node(handle);
  if (!node.valid()) return HAWSER_END;
  return node->Receive(static_cast<char*>(buffer), bytes, timeout_ms);
}

int64_t hawser_borrow(hawser_node* handle, const void** records, int timeout_ms) {
  if (records == nullptr) return HAWSER_INVALID;
  const NodeUse node(handle);
  if (!node.valid()) return HAWSER_END;
  return node->Borrow(records, timeout_ms);
}

int64_t hawser_turn(hawser_node* handle, const void** records, int* more) {
  if (records == nullptr || more == nullptr) return HAWSER_INVALID;
  *more = 0;
  const NodeUse node(handle);
  return node.valid() ? node->Turn(records, more) : int64_t{HAWSER_END};
}

int hawser_adopt_entry(hawser_node* handle, const void* data) {
  const NodeUse node(handle);
  return node.valid() && node->AdoptEntry(data) ? 1 : 0;
}

void hawser_free_entry(const void* data) { hawser::FreeAdoptedEntry(data); }

void hawser_wake(hawser_node* handle) {
  const NodeUse node(handle);
  if (node.valid()) node->Wake();
}

int hawser_descriptor(hawser_node* handle) {
  const NodeUse node(handle);
  return node.valid() ? node->Descriptor() : -1;
}

size_t hawser_describe(hawser_node* handle, char* text, size_t bytes) {
  const NodeUse node(handle);
  std::string json;
  if (node.valid()) json = hawser::admin::DescribeAsJson(node->transport()->Describe());
  CopyText(json, text, bytes);
  return json.size();
}

void hawser_set_status(hawser_node* handle, const char* text) {
  const NodeUse node(handle);
  if (node.valid() && text != nullptr) node->SetStatus(text);
}

int hawser_set_raft_view(hawser_node* handle, const hawser_member* members, const int* contacts,
                         size_t count, int role, const char* alarm) {
  const NodeUse node(handle);
  if (!node.valid() || role < HAWSER_ROLE_UNKNOWN || role > HAWSER_ROLE_LEADER) return -1;
  if (count != 0 && (members == nullptr || contacts == nullptr)) return -1;
  hawser::RaftView view;
  for (size_t i = 0; i < count; ++i) {
    if (contacts[i] < HAWSER_STOCK_UNUSED || contacts[i] > HAWSER_STOCK_LOST) return -1;
    view.members.push_back(
        {GroupMemberOf(members[i]), static_cast<hawser::StockContact>(contacts[i])});
  }
  view.role = static_cast<hawser::RaftRole>(role);
  if (alarm != nullptr) view.alarm = alarm;
  node->transport()->SetRaftView(std::move(view));
  return 0;
}

uint64_t hawser_memory_bytes_max(hawser_node* handle) {
  const NodeUse node(handle);
  return node.valid() ? node->options().memory_bytes_max : 0;
}

int64_t hawser_payload_bytes_max(hawser_node* handle, uint64_t peer, size_t entries) {
  const NodeUse node(handle);
  return node.valid() ? node->transport()->PayloadBytesMax(peer, entries) : -1;
}

uint64_t hawser_charge(hawser_node* handle, uint64_t peer, uint64_t group, uint64_t bytes) {
  const NodeUse node(handle);
  return node.valid() ? node->Charge(peer, group, bytes) : 0;
}

void hawser_uncharge(hawser_node* handle, uint64_t id) {
  const NodeUse node(handle);
  if (node.valid()) node->Uncharge(id);
}

uint64_t hawser_id_of(const char* name) {
  if (name == nullptr) return 0;
  uint64_t hash = 0xcbf29ce484222325;  // FNV-1a.
  for (; *name != 0; ++name) {
    hash = (hash ^ static_cast<uint8_t>(*name)) * 0x100000001b3;
  }
  return hash == 0 ? 1 : hash;
}
