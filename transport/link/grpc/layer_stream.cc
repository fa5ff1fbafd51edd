#include "transport/link/grpc/layer_stream.h"

#include <algorithm>
#include <array>
#include <cstdint>

namespace hawser {
namespace {

constexpr char kTooManyBytes[] = "the application's layer has reported too many bytes";

}  // namespace

IoResult LayerStream::Fill(char* bytes, size_t room, size_t* count) {
  if (peeked_.has_value()) bytes[(*count)++] = *peeked_;
  peeked_.reset();
  while (*count < room) {
    const int64_t read = layer_->Read(bytes + *count, room - *count);
    if (read <= 0) return read == 0 ? IoResult::kBlocked : IoResult::kClosed;
    if (static_cast<size_t>(read) > room - *count) return Fail(kTooManyBytes);
    *count += static_cast<size_t>(read);
  }
  return IoResult::kDone;
}

IoResult LayerStream::Peek(char* first) {
  size_t count = 0;
  const IoResult result = Fill(first, 1, &count);
  if (count != 0) peeked_ = *first;
  return result;
}

IoResult LayerStream::Read(ReadBuffer* buffer, size_t room) {
  size_t count = 0;
  const IoResult result = Fill(buffer->end(), room, &count);
  buffer->used += count;
  return result;
}

IoResult LayerStream::Write(OutputQueue* queue) {
  std::array<iovec, 64> segments;
  while (!queue->empty()) {
    const size_t described = queue->Describe(absl::MakeSpan(segments));
    // Bytes that wait in the layer are unsent, like those in the kernel.
    size_t count = 0;
    size_t offered = 0;
    for (; count < described && offered < unsent_bytes_max_; ++count) {
      segments[count].iov_len = std::min(segments[count].iov_len, unsent_bytes_max_ - offered);
      offered += segments[count].iov_len;
    }
    const int64_t written = layer_->Write({segments.data(), count});
    if (written == 0) return IoResult::kBlocked;
    if (written < 0) return Fail("cannot send: the connection has ended");
    if (static_cast<size_t>(written) > offered) return Fail(kTooManyBytes);
    queue->Remove(static_cast<size_t>(written));
  }
  return IoResult::kDone;
}

}  // namespace hawser
