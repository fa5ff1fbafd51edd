#ifndef HAWSER_CODEC_CODEC_COUNTERS_H_
#define HAWSER_CODEC_CODEC_COUNTERS_H_

// CodecCounters: what an encoder or a decoder did, and how many bytes the codec saves.

#include <cstddef>
#include <cstdint>

#include "codec/message_view.h"

namespace hawser {

// Counts the messages of one lane at one end, by message type.
struct CodecCounters {
  // The raftpb size of a message is computed only for one in kSampleEvery messages.
  static constexpr uint64_t kSampleEvery = 64;

  struct Kind {
    uint64_t predicted = 0;  // Messages in a short form.
    uint64_t missed = 0;     // Messages in the form RECORD or WHOLE.
    uint64_t bytes = 0;      // Encoded size.

    // Returns an estimate of the size that the messages would have as raftpb.
    //
    // One in kSampleEvery predicted messages is a sample, starting with the first, and so is one in
    // kSampleEvery missed messages. The estimate assumes that the codec saves as many bytes with
    // each message as with the last sample.
    uint64_t RaftpbBytes() const;

   private:
    friend struct CodecCounters;

    // The raftpb size minus the encoded size of the last predicted and of the last missed sample.
    int64_t saved_by_predicted_ = 0;
    int64_t saved_by_missed_ = 0;
    // The estimated sum of this difference for the messages before these samples.
    int64_t saved_before_ = 0;
  };

  // Counts a message with an encoded size of `bytes`.
  void Count(const MessageView& message, bool predicted, size_t bytes);

  // Counts a predicted message, whose content is not needed. Returns false and counts nothing if
  // the message is a sample, which must be passed to Count().
  bool CountPredicted(MessageType type, size_t bytes) {
    Kind& kind = kinds[static_cast<size_t>(type)];
    if (kind.predicted % kSampleEvery == 0) return false;
    ++kind.predicted;
    kind.bytes += bytes;
    return true;
  }

  // Like CountPredicted(), for a message that is not predicted.
  bool CountMissed(MessageType type, size_t bytes) {
    Kind& kind = kinds[static_cast<size_t>(type)];
    if (kind.missed % kSampleEvery == 0) return false;
    ++kind.missed;
    kind.bytes += bytes;
    return true;
  }

  Kind kinds[kWireTypeCount];
};

}  // namespace hawser

#endif  // HAWSER_CODEC_CODEC_COUNTERS_H_
