#ifndef HAWSER_TRANSPORT_PEER_LINK_COMPRESSION_H_
#define HAWSER_TRANSPORT_PEER_LINK_COMPRESSION_H_

// LinkCompression knows the dictionaries that both nodes of a link have.

#include <cstddef>
#include <cstdint>

#include "codec/compressed_body.h"
#include "codec/payload_compressor.h"

namespace hawser {

// The state of the compression on one link. Does not survive the link.
//
// Each FrameChannel on which payloads can be compressed has one instance. Loop thread only.
struct LinkCompression {
  // Returns true if the peer can expand blocks that need the dictionary `number`.
  bool Knows(uint64_t number) const {
    return number == 0 || number == newest ||
           (number == previous && DictionaryId(previous) != DictionaryId(newest));
  }

  // --- Sending ---

  uint64_t newest = 0;    // The number of the last dictionary that was sent completely, or 0.
  uint64_t previous = 0;  // The one before it.
  uint64_t partial = 0;   // The dictionary that is being sent.
  size_t partial_bytes = 0;

  // --- Receiving ---

  BodyExpander expander;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_PEER_LINK_COMPRESSION_H_
