#ifndef HAWSER_CODEC_MESSAGE_CODEC_H_
#define HAWSER_CODEC_MESSAGE_CODEC_H_

// MessageEncoder and MessageDecoder: convert messages to bytes and back
// (docs/reference/codec_format.md).
//
// An encoded message marks its own end, so a frame can hold several messages without their lengths.
// Encoder and decoder update the same state with every message. The decoder must therefore receive
// exactly the encoder's bytes, in order.

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "codec/codec_counters.h"
#include "codec/decode_error.h"
#include "codec/message_view.h"
#include "codec/raftpb_wire.h"
#include "codec/record.h"
#include "codec/short_form.h"
#include "codec/slot_reuse.h"
#include "codec/slot_table.h"
#include "codec/varint.h"

namespace hawser {

// Limits of an encoder or a decoder.
struct CodecLimits {
  // The maximum size of an encoded message.
  size_t message_bytes_max = size_t{64} << 20;
  // The maximum number of entries in a message, and of nested responses.
  size_t entries_max = 64 * 1024;
  // The maximum number of groups with a slot, at most kSlotsMax.
  uint32_t groups_max = 16 * 1024;

  // Returns true if a decoder with these limits accepts `message`. Assumes the size
  // MessageEncoder::SizeBound().
  bool Allow(const MessageView& message) const;
};

// An encoded message as a list of memory segments, which can be sent without copying entry data.
//
// The segments are valid until the object is used for another message. Borrowed segments point into
// the message that was encoded. A frame may end between two segments or inside a borrowed one.
class EncodedSegments {
 public:
  struct Segment {
    absl::string_view bytes;
    // True for entry or snapshot data in the caller's memory.
    bool borrowed = false;
  };

  absl::Span<const Segment> segments() const { return segments_; }
  size_t total_bytes() const { return total_bytes_; }

 private:
  friend class MessageEncoder;

  std::vector<Segment> segments_;
  std::string scratch_;
  size_t total_bytes_ = 0;
};

// What the decoder at the other end supports.
struct DecoderAbilities {
  uint32_t groups_max = kSlotsMax;  // It keeps the state of at most so many groups.
  bool short_forms = true;          // It knows other forms than WHOLE.
};

// Encodes the messages of one epoch, direction and lane.
//
// Each direction and lane has its own encoder, and Reset() starts a new epoch. An encoder allocates
// no memory in the steady state. Messages must satisfy IsOnTheWire().
//
// Not thread-safe.
class MessageEncoder {
 public:
  explicit MessageEncoder(const CodecLimits& limits = CodecLimits());
  MessageEncoder(const MessageEncoder&) = delete;
  MessageEncoder& operator=(const MessageEncoder&) = delete;

  // Starts a new epoch.
  void Reset(const DecoderAbilities& decoder = {});

  // Returns an upper bound of the encoded size of `message`, for any state of the encoder.
  static size_t SizeBound(const MessageView& message);
  // Returns the same bound faster, given the total size of all byte strings in `message`.
  static size_t SizeBound(const MessageView& message, uint64_t payload_bytes) {
    return kRecordBytesMax + message.entries.size() * kEntryBytesMax +
           message.responses.size() * kVarintBytesMax + payload_bytes;
  }

  // Writes the encoded message to [out, out + capacity) and returns its size. Returns 0 and changes
  // nothing if the message does not fit. A capacity of SizeBound(message) is sufficient.
  size_t Encode(uint64_t group, const MessageView& message, char* out, size_t capacity) {
    const size_t bytes = EncodePredicted(group, message, out, capacity);
    return bytes != 0 ? bytes : EncodeAny(group, message, out, capacity);
  }

  // Like Encode(), but returns 0 and changes nothing unless the message is an append of one entry,
  // or a response to an append, that differs from the last one of its group only as expected. Such
  // a message satisfies IsOnTheWire().
  size_t EncodePredicted(uint64_t group, const MessageView& message, char* out, size_t capacity);

  // Like Encode(), for a message of the call with the number `call`, which is not 0. Consecutive
  // numbers in a group take no space. REQUIRES: kCallBit is set in message.zero_fields.
  size_t EncodeOfCall(uint64_t group, const MessageView& message, uint64_t call, char* out,
                      size_t capacity);

  // Like Encode(), but refers to the data of the entries instead of copying it, for messages larger
  // than a frame. The data is copied if the decoder has no short forms. `call` is the number of the
  // message's call, or 0.
  void EncodeSegments(uint64_t group, const MessageView& message, uint64_t call,
                      EncodedSegments* out);

  // Like Encode(), but always uses the form WHOLE, which contains raftpb bytes.
  size_t EncodeWhole(uint64_t group, const MessageView& message, char* out, size_t capacity);

  // Marks the current state, with which MessageDecoder(MessageEncoder*) begins. EncodeSegments()
  // and Reset() remove the mark.
  void Mark() {
    marked_ = true;
    marked_messages_ = messages_;
    marked_slots_ = slots_.size();
    changed_.clear();
    marked_current_ = current_;
    if (current_ != nullptr) marked_state_ = *current_;
    marked_slot_ = current_slot_;
  }

  const CodecCounters& counters() const { return counters_; }
  // Returns the state of the group of the last message, or nullptr.
  const SlotState* last() const { return current_; }
  // Returns the state of `group`, or nullptr if there was no message of it, or it has no slot.
  const SlotState* StateOf(uint64_t group) const { return index_.StateOf(group); }
  // Returns the number of the slot of `group`, or GroupIndex::kNotFound.
  uint32_t NumberOf(uint64_t group) const { return index_.Find(group); }
  const SlotTable& slots() const { return slots_; }
  // Returns how many groups can have a slot in this epoch.
  uint32_t groups_max() const { return decoder_.groups_max; }

 private:
  friend class MessageDecoder;

  // The maximum size of a record without entries and byte strings: tag, slot, length, checksum,
  // group, and all other numbers in the header. The numbers leave room for the prefix of a page.
  static constexpr size_t kRecordBytesMax =
      1 + kSlotBytes + kVarintBytesMax + 4 + kVarintBytesMax + 3 + 19 * kVarintBytesMax + 4;
  static constexpr size_t kEntryBytesMax = 2 + 4 * kVarintBytesMax;

  // The slot that a message will use, if any.
  struct Target {
    SlotState* state = nullptr;  // Null if the group has no slot yet.
    uint32_t slot = 0;
    bool named = false;  // The message has the number of the slot (GROUP).
    bool opens = false;  // The group gets a new slot, or the named slot of another group (EXTRA).

    bool has_slot() const { return state != nullptr || opens; }
  };

  template <bool kNamed, bool kWideForm, bool kExtraForm>
  size_t FinishOne(SlotState* slot, uint32_t number, const MessageView& message, uint64_t delta,
                   char* out);
  template <bool kNamed, bool kWideForm>
  size_t EncodeOneWithDelta(SlotState* slot, uint32_t number, const MessageView& message,
                            uint64_t delta, char* out);
  template <bool kNamed, bool kWideForm>
  size_t EncodeOne(SlotState* slot, uint32_t number, const MessageView& message, char* out,
                   size_t capacity);
  size_t EncodeOneNamed(uint64_t group, const MessageView& message, char* out, size_t capacity);
  size_t CountAndCopy(const MessageView& message, char* data, size_t bytes);
  size_t EncodeOneWide(const MessageView& message, char* out, size_t capacity);
  size_t EncodeResponse(const MessageView& message, char* out, size_t capacity);
  size_t EncodeAny(uint64_t group, const MessageView& message, char* out, size_t capacity);
  // Changes nothing, because the message may not fit.
  Target TargetOf(uint64_t group, MessageType type) const;
  bool PredictsCall(const Target& target, uint64_t call) const;
  size_t EncodeRecord(uint64_t group, const MessageView& message, uint64_t call,
                      const Target& target, char* out, size_t capacity);
  size_t WriteShortHead(const ShortPlan& plan, const Target& target, const MessageView& message,
                        char* out);
  // Builds a record without its payload in head_.
  void BuildRecord(uint64_t group, const MessageView& message, uint64_t call, const Target& target);
  // Updates the state after a message was encoded in `bytes` bytes.
  void Advance(uint64_t group, const MessageView& message, const Target& target, bool predicted,
               size_t bytes);
  // Gives `group` the slot that `target` opens, and returns the slot.
  SlotState* OpenSlot(uint64_t group, const Target& target);

  const CodecLimits limits_;
  DecoderAbilities decoder_;  // Those of the current epoch, with the lower limit of both ends.
  uint64_t messages_ = 0;
  SlotState* current_ = nullptr;
  uint32_t current_slot_ = 0;
  SlotTable slots_;
  GroupIndex index_;
  absl::flat_hash_map<uint32_t, uint64_t> last_calls_;  // The last call number of each slot.
  std::string head_;
  CodecCounters counters_;
  SlotReuse reuse_;

  // The state at the last Mark().
  bool marked_ = false;
  uint64_t marked_messages_ = 0;
  uint32_t marked_slots_ = 0;
  uint32_t marked_slot_ = 0;
  SlotState* marked_current_ = nullptr;
  SlotState marked_state_;                                 // The state of marked_current_.
  std::vector<std::pair<SlotState*, SlotState>> changed_;  // Other states before their changes.
};

struct DecodedMessage {
  uint64_t group = 0;
  // Arrays are valid until the next use of the decoder, or see MessageDecoder::ReleaseArrays. Byte
  // strings point into the input.
  // Exception: if MessageDecoder::has_joined() returns true, some byte strings are valid only as
  // long as the arrays.
  MessageView message;
  // The encoded size of the message.
  size_t bytes = 0;
  // True if the message is an append with one entry whose data is the only payload. Not set for all
  // such messages.
  bool is_single_entry = false;
  // True if the message is a response to an append that has only an index. Not set for all such
  // messages.
  bool is_plain_response = false;
};

// Takes a share of the memory that contains the arrays of a message. `bytes` is the size of the
// part that no other message uses.
using KeepArrays = absl::FunctionRef<void(const std::shared_ptr<const void>& memory, size_t bytes)>;

// Decodes the messages of one epoch, direction and lane.
//
// Each direction and lane has its own decoder, and Reset() starts a new epoch. Any input is safe.
// After an error the state is undefined until Reset(), and the stream must be closed. A decoder
// allocates no memory in the steady state, and never more than its limits allow.
//
// Not thread-safe.
class MessageDecoder {
 public:
  explicit MessageDecoder(const CodecLimits& limits = CodecLimits());
  // Takes over the state that `encoder` had at the last Mark(), to decode what it has encoded
  // since, without the numbers of calls. The encoder must be reset before it is used again.
  explicit MessageDecoder(MessageEncoder* encoder);
  MessageDecoder(const MessageDecoder&) = delete;
  MessageDecoder& operator=(const MessageDecoder&) = delete;

  void Reset();

  // Decodes the message at the start of `bytes`.
  DecodeError Decode(absl::string_view bytes, DecodedMessage* out);

  // Returns the number of the last message's call, and clears kCallBit in `message`. Must be called
  // exactly once for each message that has kCallBit, and not for other messages.
  uint64_t TakeCall(MessageView* message);

  // Passes the arrays and the snapshot of `last`, which is the last decoded message, to `keep`. The
  // decoder never changes them again. Does nothing if the message has none.
  void ReleaseArrays(const MessageView& last, KeepArrays keep);

  // Returns true if byte strings of the last message may lie in the decoder; copy the message to
  // keep it. This happens if the form WHOLE contains unknown fields or snapshot metadata in several
  // parts.
  bool has_joined() const { return last_joined_ == messages_; }

  const CodecCounters& counters() const { return counters_; }
  // Returns the state of `group`, or nullptr if there was no message of it, or it has no slot.
  const SlotState* StateOf(uint64_t group) const { return index_.StateOf(group); }
  // Returns the last entry that `group` has at the sender, according to its last response to an
  // append. Returns 0 if there was no response in the term of its slot.
  uint64_t ConfirmedIndex(uint64_t group) const;
  const SlotTable& slots() const { return slots_; }

 private:
  // The slot that a message uses, if any.
  struct Target {
    SlotState* state = nullptr;
    uint32_t slot = 0;
  };

  template <bool kNamed, bool kWideForm, bool kExtraForm>
  DecodeError DecodeOne(uint64_t word, SlotState* state, uint32_t number, absl::string_view bytes,
                        DecodedMessage* out);
  DecodeError DecodeOneWithDelta(uint64_t word, absl::string_view bytes, DecodedMessage* out);
  DecodeError DecodeOneNamed(uint64_t word, absl::string_view bytes, DecodedMessage* out);
  DecodeError DecodeOneRare(uint64_t word, absl::string_view bytes, DecodedMessage* out);
  DecodeError DecodeResponse(uint32_t word, absl::string_view bytes, DecodedMessage* out);
  DecodeError CountOne(const DecodedMessage& decoded);
  void PrefetchNext(absl::string_view rest) const;
  DecodeError DecodeAny(absl::string_view bytes, DecodedMessage* out);
  // Each of these functions decodes the message at the start of `*bytes` and removes it.
  DecodeError DecodeWhole(uint8_t tag, absl::string_view* bytes, DecodedMessage* out);
  // `page` is the first slot of the page to which a slot number refers.
  DecodeError DecodeRecord(uint8_t tag, uint32_t page, absl::string_view* bytes,
                           DecodedMessage* out);
  DecodeError DecodeShort(uint8_t tag, uint32_t page, absl::string_view* bytes,
                          DecodedMessage* out);
  // Each of these functions reads what follows the checksum of a short form from `*bytes` and
  // removes it.
  DecodeError DecodeAppend(uint8_t tag, uint64_t fields, const SlotState& state,
                           absl::string_view* bytes, MessageView* message);
  static DecodeError DecodeControl(uint8_t tag, uint64_t fields, const SlotState& state,
                                   absl::string_view* bytes, MessageView* message);
  static DecodeError ReadContext(size_t size, absl::string_view* bytes, MessageView* message);
  // Finds the slot and the header of a record and verifies the checksum.
  DecodeError CheckRecord(uint8_t tag, uint32_t page, absl::string_view bytes, Target* target,
                          absl::string_view* head);
  DecodeError FindTarget(uint8_t tag, uint32_t page, absl::string_view bytes, Target* target);
  // Gives `group` a new slot, or the slot in `target` if there is one.
  void OpenSlot(uint64_t group, Target* target);
  EntryView* EntriesFor(size_t count);

  static constexpr uint64_t kNoMessage = ~uint64_t{0};
  // The number of entries in a block that several messages share.
  static constexpr size_t kSharedBlockEntries = 64;

  const CodecLimits limits_;
  uint64_t messages_ = 0;
  // The value of `messages_` after the last message with byte strings in `raftpb_`.
  uint64_t last_joined_ = kNoMessage;
  SlotState* current_ = nullptr;
  uint32_t current_slot_ = 0;
  SlotTable slots_;
  GroupIndex index_;
  absl::flat_hash_map<uint32_t, uint64_t> last_calls_;  // The last call number of each slot.
  // The last entry of each group whose last response was a rejection.
  absl::flat_hash_map<uint64_t, uint64_t> reject_hints_;
  std::unique_ptr<RecordScratch> record_ = std::make_unique<RecordScratch>();
  bool record_has_slot_ = false;
  // The entries of short forms. Those before `entries_` were released.
  std::shared_ptr<const void> entry_block_;
  size_t entry_block_size_ = 0;
  EntryView* entries_ = nullptr;  // Where the entries of the last or next message begin.
  size_t entries_capacity_ = 0;   // How many entries fit there.
  std::unique_ptr<RaftpbDecoder> raftpb_;
  CodecCounters counters_;
};

// Loads the slot of the message at the start of `rest` into the processor cache, if the message
// names its slot. The load overlaps with the delivery of the message before.
inline void MessageDecoder::PrefetchNext(absl::string_view rest) const {
  if (rest.size() > kSlotBytes && (static_cast<uint8_t>(rest[0]) & kGroup) != 0) {
    uint16_t slot;
    std::memcpy(&slot, rest.data() + 1, sizeof(slot));
    const uint32_t number = slot % kPageSlots;
    if (number < slots_.size()) slots_.Prefetch(number);
  }
}

}  // namespace hawser

#endif  // HAWSER_CODEC_MESSAGE_CODEC_H_
