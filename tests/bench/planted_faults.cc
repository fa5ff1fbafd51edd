// Plants a fault in bench/replicate, which its --check must find. The linker sends the calls of
// Transport::Send and dlsym here, and the variable PLANTED chooses what happens:
//
//   byte    One entry has a changed byte.
//   drop    One entry is accepted, but not sent.
//   crash   The node aborts when it sends that entry.
//   grpc    A follower moves its own messages to gRPC when it responds to that entry.
//   vendor  The device reports the vendor of a card, so that soft-RoCE gets rdma_silent_ms.
//   modify  The driver refuses to move a queue pair to the error state.
//   stuck   A node moves to gRPC during the cuts, and never returns to RDMA.
//
// These happen while the check measures commits:
//
//   refusal    Send refuses an entry.
//   cut_crash  The emulated card is cut, and the leader aborts.
//   last_cut   The emulated card is cut during the last measurements on RDMA.

#include <infiniband/verbs.h>

#include <atomic>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>

#include "absl/strings/string_view.h"
#include "transport/transport.h"

#define HAWSER_SEND_SYMBOL "_ZN6hawser9Transport4SendEmmRKNS_11MessageViewENS_4HoldE"

namespace hawser::bench {

SendResult RealSend(Transport* transport, NodeId node, GroupId group, const MessageView& message,
                    Hold hold) __asm__("__real_" HAWSER_SEND_SYMBOL);
SendResult PlantedSend(Transport* transport, NodeId node, GroupId group, const MessageView& message,
                       Hold hold) __asm__("__wrap_" HAWSER_SEND_SYMBOL);
void* RealDlsym(void* library, const char* name) __asm__("__real_dlsym");
void* PlantedDlsym(void* library, const char* name) __asm__("__wrap_dlsym");

namespace {

// An entry of the check's first step, which has several frames.
constexpr uint64_t kPlantedIndex = 40;
constexpr uint32_t kCardVendor = 0x02c9;
// The terms of the entries during the cuts, and during the commits.
constexpr uint64_t kTermOfCuts = 14;
constexpr uint64_t kTermOfCommits = 1;
// Three clusters commit entries of this size up to the last one on RDMA.
constexpr size_t kLastEntryBytes = 256;
constexpr uintmax_t kLastCluster = 3;
// An entry that follows the warm-up and the first turn of that cluster, with --seconds=1.
constexpr uint64_t kLastCutIndex = 150;

decltype(&ibv_query_device) real_query_device = nullptr;
decltype(&ibv_modify_qp) real_modify_qp = nullptr;
std::atomic<bool> has_reached_cuts{false};

bool IsPlanted(absl::string_view fault) {
  const char* const planted = std::getenv("PLANTED");
  return planted != nullptr && planted == fault;
}

int QueryDisguisedDevice(ibv_context* device, ibv_device_attr* attributes) {
  const int error = real_query_device(device, attributes);
  attributes->vendor_id = kCardVendor;
  return error;
}

int RefuseErrorState(ibv_qp* pair, ibv_qp_attr* attributes, int mask) {
  if ((mask & IBV_QP_STATE) != 0 && attributes->qp_state == IBV_QPS_ERR) return EIO;
  return real_modify_qp(pair, attributes, mask);
}

std::filesystem::path CardFile(const char* name) {
  const char* const directory = std::getenv("HAWSER_CARD");
  if (directory == nullptr) std::abort();
  return std::filesystem::path(directory) / name;
}

void CutCard() { std::fstream(CardFile("switches")) << '\1'; }

// Returns false if Send must refuse `entry`.
bool PlantInCommits(const EntryView& entry) {
  if (IsPlanted("cut_crash")) {
    CutCard();
    std::abort();
  }
  if (IsPlanted("last_cut") && entry.data.size() == kLastEntryBytes) {
    // Each cluster has new processes, so a file counts the clusters.
    const std::filesystem::path clusters = CardFile("clusters");
    if (entry.index == 1) std::ofstream(clusters, std::ios::app) << 'x';
    if (entry.index == kLastCutIndex && file_size(clusters) == kLastCluster) CutCard();
  }
  return !IsPlanted("refusal");
}

}  // namespace

SendResult PlantedSend(Transport* transport, NodeId node, GroupId group, const MessageView& message,
                       Hold hold) {
  if (node == 1 && message.index == kPlantedIndex && IsPlanted("grpc")) {
    transport->PinLink(node, LinkKind::kGrpc).IgnoreError();
  }
  if (message.type == MessageType::kAppResp && has_reached_cuts && IsPlanted("stuck")) {
    transport->PinLink(node, LinkKind::kGrpc).IgnoreError();
  }
  if (node == 2 && message.entries.size() == 1) {
    const EntryView& entry = message.entries[0];
    if (entry.term == kTermOfCuts) has_reached_cuts = true;
    if (entry.term == kTermOfCommits && !PlantInCommits(entry)) return SendResult::kMalformed;
  }
  if (node == 2 && message.entries.size() == 1 && message.entries[0].index == kPlantedIndex) {
    if (IsPlanted("drop")) return SendResult::kAccepted;
    if (IsPlanted("crash")) std::abort();
    if (IsPlanted("byte")) {
      EntryView entry = message.entries[0];
      std::string data(entry.data);
      data.back() ^= 1;
      entry.data = data;
      MessageView changed = message;
      changed.entries = absl::MakeConstSpan(&entry, 1);
      return RealSend(transport, node, group, changed, Hold());
    }
  }
  return RealSend(transport, node, group, message, hold);
}

void* PlantedDlsym(void* library, const char* name) {
  void* const function = RealDlsym(library, name);
  if (IsPlanted("modify") && absl::string_view(name) == "ibv_modify_qp") {
    real_modify_qp = reinterpret_cast<decltype(&ibv_modify_qp)>(function);
    return reinterpret_cast<void*>(RefuseErrorState);
  }
  if (!IsPlanted("vendor") || absl::string_view(name) != "ibv_query_device") return function;
  real_query_device = reinterpret_cast<decltype(&ibv_query_device)>(function);
  return reinterpret_cast<void*>(QueryDisguisedDevice);
}

}  // namespace hawser::bench
