#include "transport/transfers/content_stream.h"

#include "absl/strings/str_cat.h"
#include "base/called_once.h"
#include "base/log.h"
#include "transport/memory/checked_hold.h"
#include "transport/memory/held_copy.h"

namespace hawser {
namespace {

// Limits the time that the event loop spends at once with content that is not sent.
constexpr uint64_t kSkipBytesMax = 8 * 1024 * 1024;

}  // namespace

// Bytes of the reader, and the number of their users: the source, and each message that refers to
// them.
struct ContentSource::Segment {
  static void Unref(void* argument) {
    auto* const segment = static_cast<Segment*>(argument);
    if (--segment->refs > 0) return;
    if (!segment->hold.empty()) segment->hold.release(segment->hold.argument);
    delete segment;
  }

  absl::string_view bytes;
  Hold hold;
  uint64_t total = 0;  // The size of the complete content; 0 if unknown.
  uint64_t begin = 0;  // The offset of the first byte in the content.
  uint32_t refs = 1;
};

ContentSource::ContentSource(std::unique_ptr<ContentReader> reader,
                             std::shared_ptr<LoopRelay> relay, ContentLimits* limits,
                             TransferSubject subject, std::function<void()> on_change)
    : reader_(std::make_shared<std::unique_ptr<ContentReader>>(std::move(reader))),
      relay_(std::move(relay)),
      limits_(limits),
      user_(&limits->unfinished(), std::move(subject)),
      on_change_(std::move(on_change)) {
  limits_->AddSource();
}

ContentSource::~ContentSource() {
  relay_->NoteCallback();
  if (reading_) (*reader_)->OnTransferEnded();
  limits_->RemoveSource();
  for (Segment* segment : segments_) Segment::Unref(segment);
}

ContentReader::Done ContentSource::MakeDone() {
  // The function keeps the reader, which may use another thread, until the read has ended.
  return CalledOnce<absl::StatusOr<ContentSegment>>(
      [reader = reader_, relay = relay_, checks = limits_->checks_holds(),
       self = weak_from_this()](absl::StatusOr<ContentSegment> result) {
        std::unique_ptr<Segment, void (*)(void*)> segment(nullptr, &Segment::Unref);
        absl::Status status = result.status();
        if (status.ok()) {
          Hold& hold = result->hold;
          if (checks && !hold.empty()) hold = CheckedHold(result->bytes, hold);
          status = CopyUnlessHeld(&result->bytes, &hold);
          if (status.ok()) segment.reset(new Segment{result->bytes, hold, result->total_bytes});
        }
        relay->Run([self, status, segment = std::move(segment)]() mutable {
          const std::shared_ptr<ContentSource> source = self.lock();
          if (source != nullptr) source->OnRead(status, segment.release());
        });
      },
      absl::InternalError("the reader has dropped its callback"));
}

void ContentSource::ReadUpTo(uint64_t offset) {
  inside_ = true;
  while (!reading_ && !ended_ && status_.ok() && read_ < offset) {
    reading_ = true;
    const ContentShare::Scope share(limits_->share(), user_.token());
    relay_->NoteCallback();
    (*reader_)->Read(MakeDone());
  }
  inside_ = false;
}

void ContentSource::OnRead(const absl::Status& status, Segment* segment) {
  reading_ = false;
  status_ = status;
  if (segment != nullptr && segment->bytes.empty()) {
    ended_ = true;
    Segment::Unref(segment);
  } else if (segment != nullptr) {
    segment->begin = read_;
    total_ = segment->total;
    read_ += segment->bytes.size();
    segments_.push_back(segment);
  }
  if (inside_) return;
  ReadAhead();
  on_change_();
}

void ContentSource::SkipTo(uint64_t offset, absl::string_view key, absl::string_view mac) {
  // After a lost link, the receiver repeats the key, and skipping continues.
  if (skipped_ == nullptr) skipped_ = ContentMac::WithKey(key);
  skip_end_ = offset;
  skip_mac_ = std::string(mac);
  differs_ = skipped_ == nullptr || mac.empty();
}

void ContentSource::Skip() {
  const uint64_t end = std::min(skip_end_, sent_ + kSkipBytesMax);
  for (ReadAhead(); sent_ < end; ReadAhead()) {
    Hold hold;
    const absl::string_view bytes = Take(static_cast<size_t>(end - sent_), &hold);
    if (bytes.empty()) break;
    skipped_->Add(bytes);
    hold.release(hold.argument);
    Accept(sent_);
  }
  differs_ = sent_ == skip_end_ ? skipped_->value() != skip_mac_ : all_sent();
}

absl::string_view ContentSource::Next(size_t bytes_max, Hold* hold) {
  if (skipping() && !differs_) Skip();
  if (skipping() || differs_) return {};
  ReadAhead();
  return differs() ? absl::string_view() : Take(bytes_max, hold);
}

absl::string_view ContentSource::Take(size_t bytes_max, Hold* hold) {
  if (sent_ == read_ || !status_.ok()) return {};
  const auto next = std::find_if(segments_.begin(), segments_.end(), [this](const Segment* s) {
    return s->begin + s->bytes.size() > sent_;
  });
  Segment* const segment = *next;
  const absl::string_view bytes = segment->bytes.substr(sent_ - segment->begin, bytes_max);
  ++segment->refs;
  *hold = {&Segment::Unref, segment};
  sent_ += bytes.size();
  if (sent_ > hashed_) {
    const uint64_t added = sent_ - hashed_;
    checksum_.Add(bytes.substr(bytes.size() - std::min<uint64_t>(added, bytes.size())));
    hashed_ = sent_;
  }
  return bytes;
}

bool ContentSource::Accept(uint64_t offset) {
  if (offset > sent_) return false;
  accepted_ = std::max(accepted_, offset);
  while (!segments_.empty() &&
         segments_.front()->begin + segments_.front()->bytes.size() <= accepted_) {
    Segment* const accepted = segments_.front();
    segments_.pop_front();
    relay_->NoteCallback();
    // The function of the Hold can provide the next segment.
    Segment::Unref(accepted);
  }
  return true;
}

void ContentSink::Write(absl::string_view bytes, Lease lease, Done done) {
  if (finishing_) {
    return std::move(done)(absl::DataLossError("the receiver has finished shorter content"));
  }
  checksum_.Add(bytes);
  if (mac_ != nullptr) mac_->Add(bytes);
  received_ += bytes.size();
  Add({Kind::kWrite, bytes, std::move(lease), std::move(done)});
}

void ContentSink::Finish(uint64_t bytes, uint64_t checksum, Done done) {
  if (bytes != received_) {
    Fail(absl::DataLossError("the content is incomplete"));
  } else if (checksum != checksum_.value()) {
    Fail(absl::DataLossError("the checksum of the content is wrong"));
  }
  const Kind kind = finishing_ ? Kind::kFlush : Kind::kFinish;
  finishing_ = true;
  Add({kind, {}, {}, std::move(done)});
}

void ContentSink::Flush(Done done) { Add({Kind::kFlush, {}, {}, std::move(done)}); }

void ContentSink::Fail(absl::Status error) {
  if (!status_.ok()) return;
  status_ = std::move(error);
  Log(LogLevel::kWarning, absl::StrCat("cannot store received content after ", received_,
                                       " bytes: ", status_.message()));
}

void ContentSink::Abort(absl::Status reason) {
  status_ = std::move(reason);
  for (Step& step : std::exchange(steps_, {})) std::move(step.done)(status_);
}

ContentWriter::Done ContentSink::MakeDone() {
  // The function keeps the writer, which may use another thread, until it has taken the bytes.
  return CalledOnce<absl::Status>(
      [writer = writer_, relay = relay_, self = weak_from_this()](absl::Status status) {
        relay->Run([self, status = std::move(status)] {
          if (const std::shared_ptr<ContentSink> sink = self.lock()) sink->OnDone(status);
        });
      },
      absl::InternalError("the writer has dropped its callback"));
}

void ContentSink::Continue() {
  if (inside_) return;
  const std::shared_ptr<ContentSink> self = shared_from_this();
  inside_ = true;
  while (!busy_ && !steps_.empty()) {
    Step& step = steps_.front();
    busy_ = true;
    relay_->NoteCallback();
    const ContentShare::Scope share(limits_->share(), user_.token());
    if (!status_.ok() || step.kind == Kind::kFlush) {
      OnDone(status_);
    } else if (step.kind == Kind::kWrite) {
      writer_->Write(step.bytes, std::move(step.lease), MakeDone());
    } else {
      writer_->Finish(MakeDone());
    }
  }
  inside_ = false;
}

void ContentSink::OnDone(absl::Status status) {
  busy_ = false;
  if (steps_.empty()) return;  // Abort was called.
  Step step = std::move(steps_.front());
  steps_.pop_front();
  if (!status.ok()) Fail(std::move(status));
  written_ += step.bytes.size();
  finished_ = finished_ || (step.kind == Kind::kFinish && status_.ok());
  std::move(step.done)(status_);
  Continue();
}

}  // namespace hawser
