#include "transport/peer/resumption.h"

#include <utility>

namespace hawser {

// Ignores what arrives on a connection that this node has left. Closing the connection would end
// the link at a peer that has not moved yet.
class Resumption::OldConnection final : public LinkEvents {
 public:
  explicit OldConnection(Link* link) : link_(link) { link_->set_events(this); }
  ~OldConnection() override { Close(); }
  OldConnection(const OldConnection&) = delete;
  OldConnection& operator=(const OldConnection&) = delete;

  void OnLinkUp() override {}
  void OnFrame(ReceiveBuffer* /*buffer*/, absl::string_view /*frame*/) override {}
  void OnProtocolError(absl::string_view /*what*/) override { Close(); }
  void OnLinkWritable() override {}
  void OnLinkDown(absl::string_view /*text*/) override { link_ = nullptr; }

 private:
  void Close() {
    if (link_ != nullptr) std::exchange(link_, nullptr)->Close();
  }

  Link* link_;
};

Resumption::Resumption() = default;
Resumption::~Resumption() = default;

void Resumption::OnOwnMove(Link* old, std::optional<uint32_t> seed) {
  old_connections_.push_back(std::make_unique<OldConnection>(old));
  ++moves_;
  awaits_peer_ = true;
  ignored_ = 1;
  seed_ = seed;
}

CloseReason Resumption::DecodeAwaited(absl::string_view frame, FrameHeader* header,
                                      absl::string_view* body) const {
  return seed_.has_value() ? DecodeSealedFrame(*seed_, frame, header, body)
                           : DecodeFrame(frame, header, body);
}

bool Resumption::OnPeerMove(const ResumePoint& point) {
  if (point.frames_before > received_) return false;
  moves_ = point.moves;
  awaits_peer_ = false;
  ignored_ = received_ - point.frames_before;
  CloseOldConnections();
  return true;
}

void Resumption::CloseOldConnections() { old_connections_.clear(); }

}  // namespace hawser
