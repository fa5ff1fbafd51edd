#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_CONVERTED_RAFT_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_CONVERTED_RAFT_H_

// Converts the views that the library has received to the messages of a port.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <new>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "adapters/raft_network/internal/common_fields.h"
#include "adapters/raft_network/internal/conversion.h"
#include "adapters/raft_network/internal/further_wire.h"
#include "adapters/raft_network/internal/ported_raft.h"
#include "adapters/raft_network/internal/spare_entries.h"
#include "adapters/raft_network/internal/struct_check.h"
#include "adapters/raft_network/internal/type_numbers.h"
#include "adapters/raft_network/raft_callbacks.h"
#include "codec/message_view.h"

namespace hawser::raft_network_internal {

// Fails the build if Fields would lose a field, or give a type another meaning.
template <typename Message, typename Fields>
void RequireConvertible() {
  static_cast<void>(sizeof(Conversion<Message, Fields>));  // Runs the assertions of that class.
  if constexpr (std::is_base_of_v<PlainFields<Message>, Fields>) {
    static_cast<void>(&RequireKnownFields<Message, Fields>);
  }
  // Only a ViewOf of the application can translate the numbers.
  if constexpr (kDetected<CommonViewOf, Fields, Message>) RequireEtcdNumbers<Message>();
}

// Moves the members in which no message occurs out of `raft`.
template <typename Message>
PlainCallbacks TakePlainCallbacks(RaftCallbacks<Message>* raft) {
  return {std::move(raft->report_unreachable),
          std::move(raft->report_snapshot),
          std::move(raft->on_removed),
          raft->replica,
          std::move(raft->snapshot_directory),
          raft->snapshot_timeouts,
          std::move(raft->state),
          std::move(raft->forget_leader),
          std::move(raft->campaign),
          raft->lease_ms,
          static_cast<bool>(raft->step),
          static_cast<bool>(raft->step_snapshot),
          static_cast<bool>(raft->wake),
          static_cast<bool>(raft->accept_snapshot),
          std::move(raft->report_snapshot_error),
          std::move(raft->report_reachable)};
}

// Returns the result of `convert`. Without memory, returns that of `otherwise`.
template <typename Convert, typename Otherwise>
auto UnlessNoMemory(Convert convert, [[maybe_unused]] Otherwise otherwise) {
#ifdef __cpp_exceptions
  try {
    return convert();
  } catch (const std::bad_alloc&) {
    return otherwise();
  }
#else
  return convert();
#endif
}

// Calls `use` with a new message for `view`.
template <typename Message, typename Fields, typename Use>
Conveyed Convey(const MessageView& view, const Use& use) {
  bool is_whole = false;
  bool has_memory = true;
  Message message =
      UnlessNoMemory([&] { return Conversion<Message, Fields>::Read(view, &is_whole); },
                     [&] {
                       has_memory = false;
                       return Message{};
                     });
  if (!has_memory) return Conveyed::kNoMemory;
  if (!is_whole) return Conveyed::kUnreadable;
  use(std::move(message));
  return Conveyed::kYes;
}

// The callbacks of one replica in which messages occur.
template <typename Message, typename Fields>
class ConvertedRaft final : public PortedRaft {
 public:
  using Callbacks = RaftCallbacks<Message>;

  // `spares` has an element for each thread, and must outlive this object.
  ConvertedRaft(Callbacks* raft, SpareEntries<Message, Fields>* spares)
      : spares_(spares),
        step_(std::move(raft->step)),
        step_snapshot_(std::move(raft->step_snapshot)),
        find_snapshot_(std::move(raft->find_snapshot)),
        accept_snapshot_(std::move(raft->accept_snapshot)),
        store_(std::move(raft->store)) {}

  Conveyed Step([[maybe_unused]] int thread, const MessageView& view) override {
    if constexpr (CanUseSpareEntries<Message, Fields>()) {
      if (StepWith(&spares_[thread], view)) return Conveyed::kYes;
    }
    return Convey<Message, Fields>(view, step_);
  }

  std::unique_ptr<PortedSnapshot> BeginSnapshot(const MessageView& view) const override;

  const auto& step() const { return step_; }
  const auto& step_snapshot() const { return step_snapshot_; }
  const auto& find_snapshot() const { return find_snapshot_; }
  const auto& accept_snapshot() const { return accept_snapshot_; }
  const auto& store() const { return store_; }

 private:
  // Returns false if `view` needs Convey.
  bool StepWith(SpareEntries<Message, Fields>* spare, const MessageView& view) {
    Message message{};
    if (!UnlessNoMemory([&] { return spare->Fill(view, &message); }, [] { return false; })) {
      return false;
    }
    step_(std::move(message));
    spare->TakeBack(view, &message);  // NOLINT(bugprone-use-after-move)
    return true;
  }

  SpareEntries<Message, Fields>* const spares_;
  const decltype(Callbacks::step) step_;
  const decltype(Callbacks::step_snapshot) step_snapshot_;
  const decltype(Callbacks::find_snapshot) find_snapshot_;
  const decltype(Callbacks::accept_snapshot) accept_snapshot_;
  const decltype(Callbacks::store) store_;
};

// Exists if Fields has the SetSnapshot of PlainFields.
template <typename Fields, typename Message>
using PlainSetSnapshot =
    decltype(Fields::SetSnapshot("", "", std::declval<Message*>(), IsCommon()));

// The type in which the data of a snapshot needs no further copy.
template <typename Message, typename Fields, bool = kDetected<PlainSetSnapshot, Fields, Message>>
struct SnapshotData {
  using Type = std::string;
  static bool Set(const std::string& metadata, Type data, Message* message) {
    return Fields::SetSnapshot(metadata, std::move(data), message);
  }
};
template <typename Message, typename Fields>
struct SnapshotData<Message, Fields, true> {
  using Type = decltype(std::declval<Message>().snapshot.data);
  static bool Set(const std::string& metadata, Type data, Message* message) {
    const bool is_valid = Fields::SetSnapshot(metadata, "", message);
    message->snapshot.data = std::move(data);
    return is_valid;
  }
};

template <typename Message, typename Fields>
class ConvertedSnapshot final : public PortedSnapshot {
 public:
  ConvertedSnapshot(Message message, ArrivedFields further)
      : message_(std::move(message)), further_(std::move(further)) {}

  char* data() override { return reinterpret_cast<char*>(data_.data()); }
  size_t size() const override { return data_.size(); }
  size_t capacity() const override { return data_.capacity(); }
  size_t max_size() const override { return data_.max_size(); }
  void Reserve(size_t bytes) override { data_.reserve(bytes); }
  void Append(absl::string_view bytes) override {
    const auto* const begin = reinterpret_cast<const typename Bytes::value_type*>(bytes.data());
    if constexpr (std::is_same_v<Bytes, std::string>) {
      data_.append(begin, bytes.size());
    } else {
      data_.insert(data_.end(), begin, begin + bytes.size());
    }
  }

  void SetSender(uint64_t from, uint64_t term) override {
    std::vector<EntryView> entries;
    MessageView view = Fields::ViewOf(message_, &entries);
    view.from = from;
    view.term = term;
    message_ = Fields::CopyOf(view);
  }

  bool Complete(const std::string& metadata) override {
    return SnapshotData<Message, Fields>::Set(metadata, std::move(data_), &message_) &&
           Conversion<Message, Fields>::Complete(further_, &message_);
  }

  absl::Status Offer(PortedRaft* ported, uint64_t bytes) const override {
    return static_cast<const ConvertedRaft<Message, Fields>&>(*ported).accept_snapshot()(message_,
                                                                                         bytes);
  }

  void Step(PortedRaft* ported, std::string path, ContentWriter::Done* done) override {
    const auto& raft = static_cast<const ConvertedRaft<Message, Fields>&>(*ported);
    // The data must not stay here until the installation has ended.
    Message message = std::move(message_);
    if (!raft.step_snapshot()) return raft.step()(std::move(message));
    raft.step_snapshot()(std::move(message), std::move(path), std::exchange(*done, nullptr));
  }

 private:
  using Bytes = typename SnapshotData<Message, Fields>::Type;

  Message message_;
  const ArrivedFields further_;
  Bytes data_;
};

template <typename Message, typename Fields>
std::unique_ptr<PortedSnapshot> ConvertedRaft<Message, Fields>::BeginSnapshot(
    const MessageView& view) const {
  ArrivedFields further;
  std::optional<Message> message = Conversion<Message, Fields>::Begin(view, &further);
  if (!message.has_value()) return nullptr;
  return std::make_unique<ConvertedSnapshot<Message, Fields>>(*std::move(message),
                                                              std::move(further));
}

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_CONVERTED_RAFT_H_
