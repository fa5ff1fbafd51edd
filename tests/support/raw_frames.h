#ifndef HAWSER_TESTS_SUPPORT_RAW_FRAMES_H_
#define HAWSER_TESTS_SUPPORT_RAW_FRAMES_H_

// Builds frames for tests, also for peers that violate the protocol.

#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "transport/wire/frame.h"
#include "transport/wire/frame_bodies.h"

namespace hawser {

// The least that a peer with calls offers on a gRPC link. An RDMA link accepts it too.
inline constexpr uint64_t kRawFeatures = kFeaturesOffered | kFeatureRdmaNotices;

struct RawFrame {
  FrameHeader header;
  std::string body;
};

// Returns the frame that consists of `header` and `body`.
std::string RawFrameBytes(const FrameHeader& header, absl::string_view body);

// Returns a frame of `type` with `body`. A DATA frame claims to contain one message.
std::string TestFrame(FrameType type, absl::string_view body);

// Returns a frame as it is sent before any sequenced frame.
std::string RawControlFrame(FrameType type, absl::string_view body, uint32_t credit = 512);

// Return the bodies of START and FENCE frames.
std::string StartBody(uint32_t epoch, uint32_t fence);
std::string FenceBody(uint32_t epoch, uint32_t sequence, uint32_t fence);

// Returns a valid HELLO of node `from` in the cluster "test", with the default limits.
Hello RawHello(NodeId from, NodeId to, uint64_t incarnation);

}  // namespace hawser

#endif  // HAWSER_TESTS_SUPPORT_RAW_FRAMES_H_
