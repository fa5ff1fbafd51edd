#include <cstring>

#include "hawser/adapters/c/hawser.h"
#include "tests/costs/counting.h"
#include "tests/costs/member.h"

namespace lockstep {
namespace {

constexpr uint32_t kMsgApp = 3;
constexpr uint32_t kMsgAppResp = 4;
constexpr uint32_t kEntryBytes = sizeof(hawser_entry) + sizeof(kEntryData);

class CMember : public Member {
 public:
  CMember(uint64_t id, Receiver receiver) : id_(id), receiver_(receiver) {
    const std::string options = "node_id=" + std::to_string(id) +
                                "\ncluster_id=costs\nlink_policy=grpc\nlisten_address=127.0.0.1:0";
    char error[256] = "";
    node_ = hawser_create(options.c_str(), error, sizeof(error));
    Check(node_ != nullptr, error);
  }

  std::string address() override { return hawser_listen_address(node_); }

  void Connect(uint64_t peer, const std::string& address) override {
    Check(hawser_set_peer(node_, peer, address.c_str(), nullptr, 0) == 0, "hawser_set_peer");
  }

  void Turn(bool counted) override {
    const Counting counting(counted);
    const void* records = nullptr;
    int more = 0;
    const int64_t bytes = receiver_ == Receiver::kTurn ? hawser_turn(node_, &records, &more)
                                                       : hawser_borrow(node_, &records, 0);
    for (int64_t at = 0; at < bytes;) {
      const auto* record =
          reinterpret_cast<const hawser_record*>(static_cast<const char*>(records) + at);
      Handle(record);
      at += record->bytes;
    }
    log.Fill([this](uint64_t to) { Add(to, kMsgApp, log.sent, log.batch); });
    if (hawser_send(node_, out_, used_) != 0) Check(false, "hawser_send");
    used_ = 0;
  }

 private:
  void Handle(const hawser_record* record) {
    if (record->kind == HAWSER_CONNECTED) ++links;
    if (record->kind != HAWSER_MESSAGE) return;
    const auto* message = reinterpret_cast<const hawser_message*>(record);
    if (message->type == kMsgAppResp) {
      log.Commit(message->index);
    } else {
      Add(kLeader, kMsgAppResp, message->index + message->entries, 0);
    }
  }

  void Add(uint64_t to, uint32_t type, uint64_t index, uint32_t entries) {
    auto* message = reinterpret_cast<hawser_message*>(out_ + used_);
    const uint32_t bytes = sizeof(*message) + entries * kEntryBytes;
    *message = {};
    message->record = {bytes, HAWSER_MESSAGE, 0, to, 0};
    message->type = type;
    message->to = to;
    message->from = id_;
    message->term = 1;
    message->log_term = entries > 0 ? 1 : 0;
    message->index = index;
    message->commit = log.committed;
    message->entries = entries;
    char* at = reinterpret_cast<char*>(message + 1);
    for (uint32_t i = 0; i < entries; ++i, at += kEntryBytes) {
      *reinterpret_cast<hawser_entry*>(at) = {1, index + 1 + i, 0, sizeof(kEntryData)};
      std::memcpy(at + sizeof(hawser_entry), kEntryData, sizeof(kEntryData));
    }
    used_ += bytes;
  }

  const uint64_t id_;
  const Receiver receiver_;
  hawser_node* node_ = nullptr;
  size_t used_ = 0;
  alignas(8) char out_[1 << 17] = {};
};

}  // namespace

std::unique_ptr<Member> MakeCMember(uint64_t id, Receiver receiver) {
  return std::make_unique<CMember>(id, receiver);
}

}  // namespace lockstep
