// Plants a fault in bench/replicate, which its --check must find. The linker sends the calls of
// Transport::Send and dlsym here, and the variable PLANTED chooses what happens:
//
//   byte    One entry has a changed byte.
//   drop    One entry is accepted, but not sent.
//   crash   The node aborts when it sends that entry.
//   grpc    A follower moves its own messages to gRPC when it responds to that entry.
//   vendor  The device reports the vendor of a card, so that soft-RoCE gets rdma_silent_ms.

#include <infiniband/verbs.h>

#include <cstdlib>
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

decltype(&ibv_query_device) real_query_device = nullptr;

bool IsPlanted(absl::string_view fault) {
  const char* const planted = std::getenv("PLANTED");
  return planted != nullptr && planted == fault;
}

int QueryDisguisedDevice(ibv_context* device, ibv_device_attr* attributes) {
  const int error = real_query_device(device, attributes);
  attributes->vendor_id = kCardVendor;
  return error;
}

}  // namespace

SendResult PlantedSend(Transport* transport, NodeId node, GroupId group, const MessageView& message,
                       Hold hold) {
  if (node == 1 && message.index == kPlantedIndex && IsPlanted("grpc")) {
    transport->PinLink(node, LinkKind::kGrpc).IgnoreError();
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
  if (!IsPlanted("vendor") || absl::string_view(name) != "ibv_query_device") return function;
  real_query_device = reinterpret_cast<decltype(&ibv_query_device)>(function);
  return reinterpret_cast<void*>(QueryDisguisedDevice);
}

}  // namespace hawser::bench
