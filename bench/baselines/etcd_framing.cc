// The formats of etcd's rafthttp: msgappv2 for appends, and the message stream for responses, in
// which a big-endian u64 with the length precedes each raftpb.Message.

#include <endian.h>

#include <cstring>
#include <string>
#include <vector>

#include "bench/baselines/tcp_framing.h"
#include "codec/message_view.h"
#include "codec/msgapp_v2.h"
#include "codec/raftpb_wire.h"

namespace hawser::bench {
namespace {

class EtcdLeaderFraming final : public LeaderFraming {
 public:
  EtcdLeaderFraming(const Workload& workload, uint64_t node)
      : data_(workload), entries_(static_cast<size_t>(workload.entries_per_message())) {
    for (EntryView& entry : entries_) entry.term = kTerm;
    append_.type = MessageType::kApp;
    append_.to = node;
    append_.from = kLeaderNode;
    append_.term = kTerm;
    append_.log_term = kTerm;
    append_.entries = entries_;
  }

  void WriteAppend(const AppendRange& range, OutputQueue* out) override {
    append_.index = range.first_index - 1;
    append_.commit = range.commit;
    uint64_t index = range.first_index;
    for (EntryView& entry : entries_) {
      entry.data = data_.Of(index);
      entry.index = index++;
    }
    encoder_.Encode(append_, out->Extend(encoder_.Size(append_)));
  }

  size_t ReadResponse(absl::string_view bytes, uint64_t* index) override {
    uint64_t length;
    if (bytes.size() < sizeof(length)) return kIncompleteFrame;
    std::memcpy(&length, bytes.data(), sizeof(length));
    length = be64toh(length);
    bytes.remove_prefix(sizeof(length));
    if (bytes.size() < length) return kIncompleteFrame;
    MessageView response;
    if (decoder_.Decode(bytes.substr(0, length), &response) != DecodeError::kNone ||
        response.type != MessageType::kAppResp) {
      return kInvalidFrame;
    }
    *index = response.index;
    return sizeof(length) + length;
  }

 private:
  const EntryData data_;
  // The entries of append_, which is sent repeatedly with different indexes.
  std::vector<EntryView> entries_;
  MessageView append_;
  MsgAppV2Encoder encoder_;
  RaftpbDecoder decoder_;
};

class EtcdFollowerFraming final : public FollowerFraming {
 public:
  explicit EtcdFollowerFraming(uint64_t node) : decoder_(node, kLeaderNode) {
    MessageView response;
    response.type = MessageType::kAppResp;
    response.to = kLeaderNode;
    response.from = node;
    response.term = kTerm;
    response_ = encoder_.InFull(response);
  }

  size_t ReadAppend(absl::string_view bytes, ReplicaFollower* follower,
                    ReplicaFollower::Verdict* verdict) override {
    MsgAppV2Decoder::Frame frame;
    const DecodeError error = decoder_.Decode(bytes, &frame);
    if (error == DecodeError::kTruncated) return kIncompleteFrame;
    if (error != DecodeError::kNone || frame.message.type != MessageType::kApp) {
      return kInvalidFrame;
    }
    follower->BeginAppend(frame.message.index);
    for (const EntryView& entry : frame.message.entries) {
      follower->OnEntry(entry.index, entry.data);
    }
    *verdict = follower->EndAppend();
    return frame.bytes;
  }

  void WriteResponse(uint64_t index, OutputQueue* out) override {
    response_.index = index;
    const size_t size = RaftpbSize(response_);
    const uint64_t length = htobe64(size);
    char* const to = out->Extend(sizeof(length) + size);
    std::memcpy(to, &length, sizeof(length));
    WriteRaftpb(response_, to + sizeof(length));
  }

 private:
  // Used only to fill in the fields that etcd always writes. Responses need no encoder state.
  MsgAppV2Encoder encoder_;
  MsgAppV2Decoder decoder_;
  MessageView response_;
};

}  // namespace

std::unique_ptr<LeaderFraming> MakeEtcdLeaderFraming(const Workload& workload, uint64_t node) {
  return std::make_unique<EtcdLeaderFraming>(workload, node);
}

std::unique_ptr<FollowerFraming> MakeEtcdFollowerFraming(const Workload& /*workload*/,
                                                         uint64_t node) {
  return std::make_unique<EtcdFollowerFraming>(node);
}

}  // namespace hawser::bench
