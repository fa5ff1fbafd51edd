#include "bench/baselines/batch_encoder.h"

#include <grpcpp/impl/codegen/proto_utils.h>

#include <algorithm>

#include "google/protobuf/io/coded_stream.h"

namespace hawser::bench {

GrpcArguments TunedArguments() {
  return {{GRPC_ARG_MINIMAL_STACK, 1},
          {GRPC_ARG_ENABLE_RETRIES, 0},
          {GRPC_ARG_HTTP2_STREAM_LOOKAHEAD_BYTES, 2 * kFullBatchBytes}};
}

void BatchEncoder::Add(const raftpb::Message& message) {
  constexpr uint8_t kTag = RaftBatch::kMessagesFieldNumber << 3 | 2;  // 2: a length follows.
  const size_t size = message.ByteSizeLong();
  (void)message.SerializeWithCachedSizesToArray(AddField(kTag, size, size));
}

void BatchEncoder::AddGroup(uint64_t group) {
  AddField(RaftBatch::kGroupsFieldNumber << 3, group, 0);
}

uint8_t* BatchEncoder::AddField(uint8_t tag, uint64_t number, size_t bytes) {
  constexpr size_t kTagAndNumberBytesMax = 11;
  if (used_ == 0) {
    auto unused = std::find_if(buffers_.begin(), buffers_.end(),
                               [](const SharedBuffer& each) { return each.use_count() == 1; });
    if (unused == buffers_.end()) {
      unused = buffers_.insert(unused, std::make_shared<std::vector<uint8_t>>());
    }
    unused->swap(buffers_.front());
  }
  std::vector<uint8_t>& buffer = *buffers_.front();
  const size_t needed = used_ + kTagAndNumberBytesMax + bytes;
  if (buffer.size() < needed) buffer.resize(needed);
  uint8_t* out = buffer.data() + used_;
  *out++ = tag;
  out = google::protobuf::io::CodedOutputStream::WriteVarint64ToArray(number, out);
  used_ = static_cast<size_t>(out - buffer.data()) + bytes;
  return out;
}

grpc::ByteBuffer BatchEncoder::Take() {
  const SharedBuffer& buffer = buffers_.front();
  const auto release = [](void* owner) { delete static_cast<SharedBuffer*>(owner); };
  const grpc::Slice slice(buffer->data(), used_, release, new SharedBuffer(buffer));
  used_ = 0;
  return grpc::ByteBuffer(&slice, 1);
}

bool ParseBatch(grpc::ByteBuffer* message, RaftBatch* batch) {
  return grpc::SerializationTraits<RaftBatch>::Deserialize(message, batch).ok();
}

}  // namespace hawser::bench
