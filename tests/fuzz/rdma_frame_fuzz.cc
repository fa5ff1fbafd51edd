// Changes the frames of a protected RDMA link on their way, as an attacker on the network can. The
// receiver must accept a frame only if the sender has sent it.
//
// The first byte selects the kind of protection. Each following frame consists of a byte that
// selects an attack, a byte that is its argument, a byte with a length, and that many bytes.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/check.h"
#include "tests/support/raw_frames.h"
#include "transport/link/rdma/crypto.h"
#include "transport/wire/frame.h"

namespace hawser {
namespace {

constexpr size_t kSlotBytes = 512;

// Reads the input. Returns zeros after its end.
class Input {
 public:
  explicit Input(absl::string_view bytes) : bytes_(bytes) {}
  bool empty() const { return bytes_.empty(); }
  uint8_t Byte() {
    const absl::string_view byte = Bytes(1);
    return byte.empty() ? 0 : static_cast<uint8_t>(byte[0]);
  }
  absl::string_view Bytes(size_t count) {
    const absl::string_view taken = bytes_.substr(0, count);
    bytes_.remove_prefix(taken.size());
    return taken;
  }

 private:
  absl::string_view bytes_;
};

// Returns what the attacker transmits instead of `frame`.
std::string Attack(uint8_t kind, uint8_t argument, const std::string& frame,
                   const std::vector<std::string>& earlier, absl::string_view bytes) {
  std::string changed = frame;
  switch (kind % 6) {
    case 0:
      break;
    case 1:
      changed[argument % changed.size()] ^= static_cast<char>(1 + argument % 255);
      break;
    case 2:
      changed.resize(argument % changed.size());
      break;
    case 3:
      changed.append(1 + argument % 64, static_cast<char>(argument));
      break;
    case 4:
      if (!earlier.empty()) changed = earlier[argument % earlier.size()];
      break;
    default:
      changed = std::string(bytes);
  }
  return changed;
}

void Fuzz(absl::string_view bytes) {
  Input input(bytes);
  const bool encrypted = input.Byte() % 2 == 0;
  const RdmaSecurity security = encrypted ? RdmaSecurity::kAead : RdmaSecurity::kMac;
  TicketKey key;
  key.fill(0x5A);
  const auto sender = FrameProtection::Create(security, key, "sender", "receiver", 3);
  const auto receiver = FrameProtection::Create(security, key, "receiver", "sender", 3);
  std::vector<std::string> earlier;
  while (!input.empty()) {
    const uint8_t kind = input.Byte();
    const uint8_t argument = input.Byte();
    const absl::string_view body = input.Bytes(input.Byte());
    const std::string frame =
        TestFrame(earlier.empty() ? FrameType::kHello : FrameType::kData, body);
    std::string sent = frame;
    sent.resize(frame.size() + kFrameProtectionBytes);
    sent.resize(sender->Protect(&sent[0], frame.size()));
    // A HELLO has no MAC of its own, but the MACs of the following frames cover it.
    const bool attacked = encrypted || !earlier.empty();
    const std::string changed = attacked ? Attack(kind, argument, sent, earlier, body) : sent;
    // A MAC does not detect repeated frames, which have wrong sequence numbers.
    const bool repeated = !encrypted && !earlier.empty() &&
                          std::count(earlier.begin() + 1, earlier.end(), changed) > 0;
    std::string slot = changed;
    slot.resize(kSlotBytes);
    auto size = static_cast<uint32_t>(changed.size());
    const bool accepted = receiver->Restore(&slot[0], &size) == nullptr;
    HAWSER_CHECK(accepted == (changed == sent || repeated));
    // The link is closed after an error.
    if (!accepted) return;
    HAWSER_CHECK(changed != sent || absl::string_view(slot.data(), size) == frame);
    earlier.push_back(sent);
  }
}

}  // namespace
}  // namespace hawser

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  hawser::Fuzz(absl::string_view(reinterpret_cast<const char*>(data), size));
  return 0;
}
