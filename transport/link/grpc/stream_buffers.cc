#include "transport/link/grpc/stream_buffers.h"

#include <algorithm>
#include <cstring>

#include "absl/base/attributes.h"
#include "base/big_endian.h"

namespace hawser {
namespace {

// The protobuf tag of field 1 of `Frames`, a length-delimited field.
constexpr char kFrameTag = 0x0a;
// The head of a gRPC message: a compression flag and the length as a big-endian u32.
constexpr uint32_t kPrefixBytes = 5;
// The shift of the last byte of a varint with 5 bytes, which is enough for 32 bits.
constexpr uint32_t kLengthShiftMax = 28;

}  // namespace

SendMemory::~SendMemory() {
  for (const std::vector<Block*>& blocks : free_) {
    for (Block* block : blocks) std::free(block);
  }
}

ABSL_ATTRIBUTE_HOT FrameBuffer SendMemory::Allocate(size_t bytes) {
  size_t size_class = 0;
  while (size_class < kClassBytes.size() && kClassBytes[size_class] < bytes) ++size_class;
  const bool pooled = size_class < kClassBytes.size();
  Block* block = nullptr;
  if (pooled && !free_[size_class].empty()) {
    block = free_[size_class].back();
    free_[size_class].pop_back();
  } else {
    const size_t capacity = pooled ? kClassBytes[size_class] : bytes;
    void* const memory = std::malloc(kDataOffset + capacity);
    HAWSER_CHECK(memory != nullptr);
    block = new (memory) Block{this, capacity, static_cast<uint32_t>(size_class)};
  }
  return {reinterpret_cast<char*>(block) + kDataOffset, block->capacity};
}

ABSL_ATTRIBUTE_HOT void SendMemory::Free(char* data) {
  Block* const block = BlockOf(data);
  if (block->holds != 0) {
    --block->holds;
    return;
  }
  if (block->size_class < kClassBytes.size()) {
    std::vector<Block*>& blocks = free_[block->size_class];
    if (blocks.size() * block->capacity < kKeptBytesMax) return blocks.push_back(block);
  }
  std::free(block);
}

ABSL_ATTRIBUTE_HOT Hold SendMemory::Keep(char* data) {
  ++BlockOf(data)->holds;
  return {&Release, data};
}

ABSL_ATTRIBUTE_HOT void SendMemory::Release(void* data) {
  char* const kept = static_cast<char*>(data);
  BlockOf(kept)->memory->Free(kept);
}

ABSL_ATTRIBUTE_HOT void OutputQueue::Push(const OutputSegment& segment) {
  if (segment.bytes == 0) return Release(segment);
  segments_.push_back(segment);
  bytes_ += segment.bytes;
}

void OutputQueue::PushCopy(absl::string_view bytes) {
  if (bytes.empty()) return;
  char* const block = memory_->Allocate(bytes.size()).data;
  std::memcpy(block, bytes.data(), bytes.size());
  Push({block, bytes.size(), block, {}});
}

char* OutputQueue::Prepend(size_t count) {
  OutputSegment& first = segments_.front();
  if (first.block == nullptr || first.data > first.block || first.begun) return nullptr;
  char* const begin = first.block + (first.data - first.block) - count;
  if (begin + SendMemory::kHeadBytes < first.block) return nullptr;
  first.data = begin;
  first.bytes += count;
  bytes_ += count;
  return begin;
}

ABSL_ATTRIBUTE_HOT size_t OutputQueue::Describe(absl::Span<iovec> vectors) {
  const size_t count = std::min(segments_.size(), vectors.size());
  for (size_t i = 0; i < count; ++i) {
    const OutputSegment& segment = segments_[i];
    vectors[i] = {const_cast<char*>(segment.data), segment.bytes};
  }
  return count;
}

size_t OutputQueue::CopyFront(absl::Span<char> out) {
  size_t copied = 0;
  for (size_t i = 0; i < segments_.size() && copied < out.size(); ++i) {
    const size_t count = std::min(segments_[i].bytes, out.size() - copied);
    std::memcpy(out.data() + copied, segments_[i].data, count);
    copied += count;
  }
  return copied;
}

ABSL_ATTRIBUTE_HOT void OutputQueue::Remove(size_t count) {
  bytes_ -= count;
  while (count > 0) {
    OutputSegment& first = segments_.front();
    if (count < first.bytes) {
      first.data += count;
      first.bytes -= count;
      return;
    }
    count -= first.bytes;
    const OutputSegment gone = first;
    segments_.pop_front();
    Release(gone);
  }
}

void OutputQueue::MoveTo(OutputQueue* to, size_t count) {
  bytes_ -= count;
  while (count > 0) {
    OutputSegment& first = segments_.front();
    if (count < first.bytes) {
      // The block and the Hold stay with the last byte of the segment.
      to->Push({first.data, count, nullptr, {}});
      first.begun = true;
      first.data += count;
      first.bytes -= count;
      return;
    }
    count -= first.bytes;
    to->Push(first);
    segments_.pop_front();
  }
}

void OutputQueue::Own() {
  if (empty()) return;
  const size_t bytes = bytes_;
  char* const block = memory_->Allocate(bytes).data;
  CopyFront({block, bytes});
  Clear();
  Push({block, bytes, block, {}});
}

void OutputQueue::Release(const OutputSegment& segment) {
  if (segment.block != nullptr) memory_->Free(segment.block);
  if (!segment.done.empty()) segment.done.release(segment.done.argument);
}

bool FramesReader::Next(ReadBuffer* buffer, absl::string_view* bytes, ReceiveBuffer** holder,
                        absl::string_view* frame) {
  if (error_ != nullptr) return false;
  if (!in_frame_) {
    if (part_bytes_ != 0) DropPart();
    if (!TakeHead(bytes)) return false;
  }
  const absl::string_view body = bytes->substr(0, frame_bytes_ - part_bytes_);
  bytes->remove_prefix(body.size());
  if (body.size() == frame_bytes_) {
    in_frame_ = false;
    *holder = buffer;
    *frame = body;
    return true;
  }
  if (!body.empty()) Add(buffer, body);
  in_frame_ = part_bytes_ < frame_bytes_;
  *holder = part_buffer_;
  *frame = {part_, part_bytes_};
  return !in_frame_;
}

bool FramesReader::TakeHead(absl::string_view* bytes) {
  size_t parsed = head_.empty() ? ParseHead(*bytes) : 0;
  bytes->remove_prefix(parsed);
  while (parsed == 0 && error_ == nullptr && !bytes->empty()) {
    head_.push_back(bytes->front());
    bytes->remove_prefix(1);
    parsed = ParseHead(head_);
  }
  if (parsed != 0 && !head_.empty()) head_.clear();
  return parsed != 0;
}

ABSL_ATTRIBUTE_HOT size_t FramesReader::ParseHead(absl::string_view bytes) {
  const char* at = bytes.data();
  const char* const end = at + bytes.size();
  uint32_t left = message_bytes_;
  if (left == 0) {
    if (at != end && *at != 0) return Fail("the gRPC message is compressed");
    if (bytes.size() < kPrefixBytes) return 0;
    left = LoadBig32(at + 1);
    if (left == 0) return Fail("the gRPC message has no frames");
    if (left > kMessageBytesMax) return Fail("the gRPC message exceeds 1 MiB + 64 KiB");
    at += kPrefixBytes;
  }
  if (at == end) return 0;
  if (*at++ != kFrameTag) return Fail("the gRPC message is not of type Frames");
  --left;
  size_t frame_bytes = 0;
  uint8_t byte = 0x80;
  for (uint32_t shift = 0; byte >= 0x80; shift += 7) {
    if (left == 0) return Fail("the gRPC message ends inside a field");
    if (shift > kLengthShiftMax) return Fail("a frame length is malformed");
    if (at == end) return 0;
    byte = static_cast<uint8_t>(*at++);
    frame_bytes |= size_t{byte & 0x7fu} << shift;
    --left;
  }
  if (frame_bytes > left) return Fail("a frame is longer than its gRPC message");
  if (frame_bytes > frame_bytes_max_) return Fail("the first frame is longer than a HELLO");
  frame_bytes_max_ = kMessageBytesMax;
  frame_bytes_ = frame_bytes;
  message_bytes_ = left - static_cast<uint32_t>(frame_bytes);
  return static_cast<size_t>(at - bytes.data());
}

ABSL_ATTRIBUTE_NOINLINE void FramesReader::Add(ReadBuffer* buffer, absl::string_view bytes) {
  if (part_bytes_ == 0) {
    buffer->Ref();
    part_buffer_ = buffer;
    part_ = bytes.data();
  } else if (part_buffer_ != buffer || part_ + part_bytes_ != bytes.data()) {
    if (copy_ == nullptr && !CopyTogether()) {
      Fail("out of memory for a frame");
      return;
    }
    std::memcpy(copy_->data() + part_bytes_, bytes.data(), bytes.size());
  }
  part_bytes_ += bytes.size();
}

bool FramesReader::CopyTogether() {
  ReceiveBlock* const copy = ReceiveBlock::Make(frame_bytes_);
  if (copy == nullptr) return false;
  std::memcpy(copy->data(), part_, part_bytes_);
  part_buffer_->Unref();
  part_buffer_ = copy;
  part_ = copy->data();
  copy_ = copy;
  return true;
}

ABSL_ATTRIBUTE_NOINLINE void FramesReader::MovePartTo(ReadBuffer* buffer) {
  HAWSER_CHECK(missing() > 0 && buffer->room() >= frame_bytes_);
  std::memcpy(buffer->end(), part_, part_bytes_);
  buffer->Ref();
  std::exchange(part_buffer_, buffer)->Unref();
  part_ = buffer->end();
  buffer->used += part_bytes_;
}

void FramesReader::DropPart() {
  if (part_buffer_ != nullptr) std::exchange(part_buffer_, nullptr)->Unref();
  part_ = nullptr;
  part_bytes_ = 0;
  copy_ = nullptr;
}

}  // namespace hawser
