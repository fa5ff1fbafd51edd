#ifndef HAWSER_TESTS_SITUATIONS_DRIVER_SEGMENTS_H_
#define HAWSER_TESTS_SITUATIONS_DRIVER_SEGMENTS_H_

// Segments divides a packet of a TUN device as a network card would.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>

namespace hawser::situations {

// A view of a packet behind its virtio_net_hdr. Only TCP over IPv4 can have several segments.
class Segments {
 public:
  static constexpr size_t kIpAt = 10;
  static constexpr size_t kSourceAt = kIpAt + 12;

  // The kernel has made `packet`, so its lengths are valid.
  Segments(const char* packet, size_t size) : packet_(packet), size_(size), segment_bytes_(size) {
    if (packet[kOffloadAt] != kOffloadTcp) return;
    uint16_t bytes = 0;
    std::memcpy(&bytes, packet + kSegmentBytesAt, sizeof bytes);
    segment_bytes_ = bytes;
    tcp_at_ = kIpAt + 4 * (Load(packet, kIpAt, 1) & 0xf);
    data_at_ = tcp_at_ + 4 * (Load(packet, tcp_at_ + kTcpOffsetAt, 1) >> 4);
  }

  size_t count() const { return (size_ - data_at_ + segment_bytes_ - 1) / segment_bytes_; }

  // Returns the size of a segment with its headers of IP and TCP.
  size_t BytesOf(size_t index) const {
    return data_at_ - kIpAt + StartOf(index + 1) - StartOf(index);
  }

  // Returns a packet with the segments from `begin` to before `end`.
  std::string Join(size_t begin, size_t end) const {
    if (end - begin == count()) return std::string(packet_, size_);
    std::string part(packet_, data_at_);
    part.append(packet_ + StartOf(begin), packet_ + StartOf(end));
    if (end - begin == 1) part[kOffloadAt] = 0;
    // The kernel's value can include data, and so exceed the part.
    const auto head_bytes = static_cast<uint16_t>(data_at_ - kIpAt);
    std::memcpy(part.data() + kHeadBytesAt, &head_bytes, sizeof head_bytes);
    Store(part.size() - kIpAt, kIpLengthAt, 2, &part);
    Store(0, kIpChecksumAt, 2, &part);
    Store(~Sum(0, part, kIpAt, tcp_at_), kIpChecksumAt, 2, &part);
    const size_t sequence_at = tcp_at_ + kTcpSequenceAt;
    Store(Load(part.data(), sequence_at, 4) + begin * segment_bytes_, sequence_at, 4, &part);
    const size_t flags_at = tcp_at_ + kTcpFlagsAt;
    if (end < count()) Store(Load(part.data(), flags_at, 1) & ~kFinAndPush, flags_at, 1, &part);
    // With checksum offload, this field covers only the protocol, the length and the addresses.
    Store(Sum(kProtocolTcp + part.size() - tcp_at_, part, kSourceAt, kSourceAt + 8),
          tcp_at_ + kTcpChecksumAt, 2, &part);
    return part;
  }

 private:
  static constexpr size_t kOffloadAt = 1;
  static constexpr size_t kHeadBytesAt = 2;
  static constexpr size_t kSegmentBytesAt = 4;
  static constexpr size_t kIpLengthAt = kIpAt + 2;
  static constexpr size_t kIpChecksumAt = kIpAt + 10;
  static constexpr size_t kTcpSequenceAt = 4;
  static constexpr size_t kTcpOffsetAt = 12;
  static constexpr size_t kTcpFlagsAt = 13;
  static constexpr size_t kTcpChecksumAt = 16;
  static constexpr char kOffloadTcp = 1;
  static constexpr uint64_t kProtocolTcp = 6;
  static constexpr uint64_t kFinAndPush = 0x09;

  static uint64_t Load(const char* packet, size_t at, size_t bytes) {
    uint64_t value = 0;
    for (size_t i = 0; i < bytes; ++i) value = value << 8 | static_cast<uint8_t>(packet[at + i]);
    return value;
  }

  static void Store(uint64_t value, size_t at, size_t bytes, std::string* packet) {
    for (; bytes > 0; --bytes, value >>= 8) (*packet)[at + bytes - 1] = static_cast<char>(value);
  }

  // Adds a range of `packet` to an Internet checksum.
  static uint64_t Sum(uint64_t sum, const std::string& packet, size_t begin, size_t end) {
    for (size_t at = begin; at < end; at += 2) sum += Load(packet.data(), at, 2);
    while (sum > 0xffff) sum = (sum & 0xffff) + (sum >> 16);
    return sum;
  }

  size_t StartOf(size_t index) const { return std::min(size_, data_at_ + index * segment_bytes_); }

  const char* packet_;
  size_t size_;
  size_t segment_bytes_;
  size_t tcp_at_ = kIpAt;
  size_t data_at_ = kIpAt;
};

}  // namespace hawser::situations

#endif  // HAWSER_TESTS_SITUATIONS_DRIVER_SEGMENTS_H_
