#ifndef HAWSER_TRANSPORT_LINK_CARD_H_
#define HAWSER_TRANSPORT_LINK_CARD_H_

// What the user of an RDMA link needs to notice that its card has failed, and to go on without it.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>

namespace hawser {

// What a link leaves to the one that continues it. Frames are counted from 0, with the HELLO.
struct CardRemains {
  // The frames without a completion, as the card sends them, and the number of those before them.
  std::deque<std::string> frames;
  uint64_t frames_before = 0;
  size_t protection_bytes = 0;  // What `protect` adds to a frame.
  // Continue the link's FrameProtection::Protect and Restore. Empty if frames are not protected.
  std::function<size_t(char* frame, size_t bytes)> protect;
  std::function<const char*(char* frame, uint32_t* bytes)> restore;
};

// The card of an RDMA link. Valid as long as the link is, and until OnLinkDown has returned. Loop
// thread only.
class Card {
 public:
  // Returns true if a completion shows that the peer's card has the frame, and needs no CPU time
  // on either machine.
  virtual bool confirms_promptly() const = 0;
  // Requests a completion for the next frame that is sent. Returns the value that
  // confirmed_frames() has after it.
  virtual uint64_t ConfirmNextFrame() = 0;
  // Returns the number of frames up to the last completion that was handled.
  virtual uint64_t confirmed_frames() const = 0;
  // Returns true if the next poll will handle a completion.
  virtual bool HasNews() = 0;

  // Ends the sending on the link, which goes on receiving. The link keeps its Holds until the card
  // reads nothing any more. REQUIRES: no frame is being built. Such frames can still be passed
  // to Link::Send during OnLinkDown.
  virtual CardRemains HandOver() = 0;
  // Delivers the frames that have arrived, and then calls OnLinkDown unless the link was closed.
  // REQUIRES: no event of this link is being handled.
  virtual void GiveUp() = 0;

 protected:
  ~Card() = default;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_CARD_H_
