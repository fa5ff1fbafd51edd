#include "tests/support/fake_link.h"

#include <algorithm>
#include <utility>

#include "absl/hash/hash.h"
#include "base/check.h"
#include "base/little_endian.h"
#include "tests/support/fake_link_end.h"

namespace hawser {
namespace {

// While a large frame is being received, parts of it arrive at this interval.
constexpr int64_t kPartNs = 50 * int64_t{1000000};
// The shortest time after which TCP repeats a packet.
constexpr int64_t kTimeoutNsMin = 200 * int64_t{1000000};
// The kernel checks its limit of unsent bytes after so many.
constexpr size_t kTcpWriteBytes = 8 * 1024;
// How long an RDMA device repeats a frame that is not acknowledged.
constexpr int64_t kRetriesNs = 500 * int64_t{1000000};
// Longer than any test.
constexpr int64_t kSilenceNs = 1000000 * kMs;
constexpr uint64_t kFramesPerCompletion = 32;
constexpr size_t kTagBytes = sizeof(uint64_t);

// Stands in for a cipher whose nonce is the number of the frame.
uint64_t TagOf(uint64_t number, absl::string_view frame) {
  return absl::Hash<std::pair<uint64_t, absl::string_view>>()({number, frame});
}

void Scramble(char* frame, size_t bytes) {
  for (size_t i = 0; i < bytes; ++i) frame[i] = static_cast<char>(~frame[i]);
}

size_t Protect(uint64_t number, char* frame, size_t bytes) {
  Scramble(frame, bytes);
  StoreLittle<uint64_t>(TagOf(number, {frame, bytes}), frame + bytes);
  return bytes + kTagBytes;
}

const char* Restore(uint64_t number, char* frame, uint32_t* bytes) {
  if (*bytes < kTagBytes) return "a frame has no tag";
  *bytes -= kTagBytes;
  if (LoadLittle<uint64_t>(frame + *bytes) != TagOf(number, {frame, *bytes})) {
    return "a frame has a wrong tag";
  }
  Scramble(frame, *bytes);
  return nullptr;
}

}  // namespace

int64_t ForeignDelay::At(int64_t leaves_ns) const {
  // The queue grows for two seconds, and then the flows lose a packet.
  const int64_t queued_ns = queue_ns / 2 + queue_ns * (leaves_ns / kMs % 2000) / 4000;
  uint64_t random = static_cast<uint64_t>(leaves_ns / (10 * kMs)) * 0x9e3779b97f4a7c15;
  random = (random ^ random >> 29) * 0xbf58476d1ce4e5b9;
  return queued_ns + jitter_ns * static_cast<int64_t>(random >> 54) / 1024;
}

FakeLink::FakeLink(FakeProvider* provider, std::string remote_address, LinkEvents* events)
    : network_(provider->network_),
      provider_(provider),
      kind_(provider->kind_),
      has_card_(kind_ == LinkKind::kRdma && network_->has_cards_),
      protected_slot_bytes_(has_card_ ? network_->protected_slot_bytes_ : 0),
      local_address_(provider->address_),
      remote_address_(std::move(remote_address)),
      out_(&network_->PathOf(local_address_, remote_address_)),
      in_(&network_->PathOf(remote_address_, local_address_)),
      events_(events) {
  if (kind_ == LinkKind::kGrpc) identity_.exposure = network_->exposure_;
  if (out_->tcp.has_value()) tcp_ = std::make_unique<FakeTcp>(*out_->tcp, network_->now_ns());
}

FakeLink::~FakeLink() {
  for (FakeBuffer* buffer : building_) buffer->Unref();
  for (FakeBuffer* buffer : pending_) buffer->Unref();
}

uint32_t FakeLink::frame_bytes_max() const {
  return has_trailer() ? protected_slot_bytes_ - uint32_t{kTagBytes} : Link::frame_bytes_max();
}

FrameBuffer FakeLink::Allocate(size_t bytes) {
  HAWSER_CHECK(!over_ && building_.size() < kOpenFramesMax);
  building_.push_back(new FakeBuffer(bytes));
  return {&(*building_.back()->bytes())[0], bytes};
}

FakeBuffer* FakeLink::TakeBuilding(FrameBuffer frame) {
  const auto found = std::find_if(building_.begin(), building_.end(), [&](FakeBuffer* buffer) {
    return buffer->bytes()->data() == frame.data;
  });
  HAWSER_CHECK((!over_ || may_hand_over_) && found != building_.end());
  FakeBuffer* const buffer = *found;
  building_.erase(found);
  return buffer;
}

void FakeLink::Send(FrameBuffer frame, size_t bytes) {
  FakeBuffer* buffer = TakeBuilding(frame);
  HAWSER_CHECK(bytes <= buffer->bytes()->size());
  // The network can change a frame, and the bytes that the sender keeps must stay.
  if (buffer->shared()) {
    std::exchange(buffer, new FakeBuffer(bytes))->Unref();
    buffer->bytes()->assign(frame.data, bytes);
  }
  buffer->bytes()->resize(bytes);
  pending_.push_back(buffer);
  if (!has_card_) return;
  ForgetConfirmedFrames();
  if (sent_frames() + 1 >= signalled_frames_ + kFramesPerCompletion) ConfirmNextFrame();
  kept_frames_.push_back({*buffer->bytes(), signalled_frames_ == sent_frames() + 1});
}

uint64_t FakeLink::ConfirmedUntil(int64_t now_ns) const {
  const int64_t until_ns = std::min(now_ns, broken_ns_);
  size_t count = 0;
  // The confirmations travel on the opposite path.
  for (size_t i = 0; !in_->stalled && i < kept_frames_.size(); ++i) {
    if (kept_frames_[i].confirmed_ns > until_ns) break;
    if (kept_frames_[i].signalled) count = i + 1;
  }
  return forgotten_frames_ + count;
}

void FakeLink::ForgetConfirmedFrames() {
  // The clock of a node in a slow handler is ahead, and the connection can still fail before then.
  const uint64_t end = ConfirmedUntil(network_->now_ns());
  for (; forgotten_frames_ < end; ++forgotten_frames_) kept_frames_.pop_front();
}

CardRemains FakeLink::HandOver() {
  HAWSER_CHECK(building_.empty());
  ForgetConfirmedFrames();
  CardRemains remains;
  remains.frames_before = forgotten_frames_;
  for (const KeptFrame& frame : kept_frames_) remains.frames.push_back(frame.bytes);
  if (!has_trailer()) return remains;
  remains.protection_bytes = kTagBytes;
  remains.protect = [number = forgotten_frames_](char* frame, size_t bytes) mutable {
    return Protect(number++, frame, bytes);
  };
  remains.restore = [number = received_frames_](char* frame, uint32_t* bytes) {
    return Restore((*number)++, frame, bytes);
  };
  for (std::string& frame : remains.frames) {
    frame.append(kTagBytes, '\0');
    remains.protect(frame.data(), frame.size() - kTagBytes);
  }
  return remains;
}

void FakeLink::HoldUp(int64_t until_ns) {
  last_arrival_ns_ = std::max(last_arrival_ns_, until_ns);
  held_until_ns_ = std::max(held_until_ns_, until_ns);
}

void FakeLink::Silence() {
  HoldUp(network_->now_ns() + kSilenceNs);
  for (FakeLink* const end : {this, other()}) {
    if (end == nullptr || std::exchange(end->silent_, true)) continue;
    end->Schedule(network_->now_ns() + kRetriesNs, EventKind::kFailed, "no response from the peer");
  }
}

void FakeLink::GiveUp() {
  const std::shared_ptr<FakeLink> self = shared_from_this();
  provider_->DeliverDueFrames(this);
  Down("the link continues on gRPC");
}

void FakeLink::SendGathered(FrameBuffer frame, size_t bytes,
                            absl::Span<const GatherSegment> segments, Hold done) {
  HAWSER_CHECK(!segments.empty() && segments.size() <= gather_max());
  size_t whole = bytes;
  for (const GatherSegment& segment : segments) whole += segment.bytes.size();
  pending_.push_back(new FakeBuffer(whole));
  std::copy_n(frame.data, bytes, pending_.back()->bytes()->begin());
  Discard(frame);
  gathered_.push_back({pending_.back(), bytes, {segments.begin(), segments.end()}, done});
}

void FakeLink::ReadSegments() {
  const Gathered frame = std::move(gathered_.front());
  gathered_.pop_front();
  char* end = frame.buffer->bytes()->data() + frame.offset;
  for (const GatherSegment& each : frame.segments) end += each.bytes.copy(end, each.bytes.size());
  frame.done.release(frame.done.argument);
}

void FakeLink::End() {
  over_ = true;
  while (!gathered_.empty()) ReadSegments();
}

void FakeLink::SpoilOpenFrames() {
  for (FakeBuffer* buffer : building_) Scramble(buffer->bytes()->data(), buffer->bytes()->size());
}

Hold FakeLink::Keep(FrameBuffer frame) {
  FakeBuffer* const buffer = TakeBuilding(frame);
  building_.push_back(buffer);
  buffer->Ref();
  return {[](void* kept) { static_cast<FakeBuffer*>(kept)->Unref(); }, buffer};
}

PathProperties FakeLink::path() const {
  PathProperties path;
  const int64_t now_ns = provider_->clock_->NowNs();
  if (const auto other = other_.lock()) path.delivered_bytes = other->arrived_bytes_;
  path.undelivered_bytes = sent_bytes_ - std::min(sent_bytes_, path.delivered_bytes);
  if (provider_->network_->proxied()) return path;
  if (tcp_ != nullptr) tcp_->Describe(now_ns, &path);
  if (now_ns < stuck_since_ns_ || now_ns >= stuck_until_ns_) return path;
  path.has_packets_in_flight = path.backs_off = true;
  path.machine_silent_ms = (now_ns - stuck_since_ns_) / kMs;
  path.shortest_round_trip_us = (in_->delay_ns + out_->delay_ns) / 1000;
  return path;
}

bool FakeLink::RepeatDial(int64_t /*patience_ns*/) {
  if (up_ || over_ || broken_) return false;
  if (dial_lost) provider_->Connect(shared_from_this(), remote_address_);
  return true;
}

void FakeLink::Flush() {
  HAWSER_CHECK(!over_);
  Write();
}

void FakeLink::Close() {
  HAWSER_CHECK(!over_);
  End();
  SpoilOpenFrames();
  events_ = nullptr;
  const int64_t now_ns = provider_->clock_->NowNs();
  if (up_ && !out_->stalled) {
    for (FakeBuffer* buffer : std::exchange(pending_, {})) Travel(buffer, now_ns, now_ns);
  }
  HangUp("the other end closed the link");
  provider_->Forget(this);
}

void FakeLink::Up() {
  if (over_ || broken_) return;
  up_ = true;
  if (events_ != nullptr) events_->OnLinkUp();
}

void FakeLink::Accepted(LinkEvents* events) {
  if (events == nullptr) {
    Close();
  } else {
    events_ = events;
  }
}

void FakeLink::Resume() {
  if (over_ || broken_ || !up_) return;
  if (!pending_.empty()) {
    Write();
  } else {
    Schedule(network_->now_ns(), EventKind::kWritable);
  }
}

void FakeLink::Break(int64_t notices_ns, const char* text, bool late) {
  if (broken_) return;
  broken_ = true;
  broken_ns_ = network_->now_ns();
  late_ = late;
  Schedule(network_->now_ns() + notices_ns, EventKind::kFailed, text);
}

void FakeLink::Abandon() {
  End();
  events_ = nullptr;
}

void FakeLink::HangUp(const char* text) {
  std::shared_ptr<FakeLink> other = other_.lock();
  if (broken_ || other == nullptr) return;
  other->Schedule(Transmit(network_->now_ns(), /*extra_delay_ns=*/0), EventKind::kHungUp, text);
}

void FakeLink::Down(absl::string_view text, bool refused) {
  if (over_) return;
  End();
  broken_ = true;
  std::shared_ptr<FakeLink> self = shared_from_this();
  provider_->Forget(this);
  LinkEvents* const events = std::exchange(events_, nullptr);
  if (events == nullptr) return;
  if (refused) return events->OnLinkRefused(text);
  may_hand_over_ = has_card_;
  events->OnLinkDown(text);
  may_hand_over_ = false;
  SpoilOpenFrames();
}

void FakeLink::Schedule(int64_t at_ns, EventKind kind, const char* text) {
  if (over_) return;
  FakeProvider::Event event;
  event.kind = kind;
  event.link = shared_from_this();
  event.text = text;
  provider_->Schedule(at_ns, std::move(event));
}

void FakeLink::Write() {
  const int64_t now_ns = provider_->clock_->NowNs();
  // In a turn that takes long, the last write may be complete although its event was not handled.
  const bool busy = writing_ && now_ns <= written_ns_;
  if (busy || pending_.empty() || !up_ || out_->stalled) return;
  if (tcp_ != nullptr) return WriteToTcp(now_ns);
  writing_ = true;
  int64_t leaves_ns = out_->buffered ? std::max(now_ns, out_->free_ns) : now_ns;
  for (FakeBuffer* buffer : pending_) {
    const int64_t begins_ns = leaves_ns;
    if (out_->bytes_per_second > 0) {
      const int64_t bytes = static_cast<int64_t>(buffer->view().size());
      leaves_ns += bytes * 1000000000 / out_->bytes_per_second;
    }
    Travel(buffer, begins_ns, leaves_ns);
  }
  pending_.clear();
  out_->free_ns = leaves_ns;
  written_ns_ = (out_->buffered ? now_ns : leaves_ns) + out_->write_ns;
  Schedule(written_ns_, EventKind::kWritten);
}

void FakeLink::WriteToTcp(int64_t now_ns) {
  const FakeTcp::Line line = {out_->bytes_per_second,
                              in_->delay_ns + out_->delay_ns + out_->foreign.At(now_ns)};
  while (!pending_.empty() && tcp_->DrainedNs(unsent_bytes_max_, now_ns) == now_ns) {
    FakeBuffer* const buffer = pending_.front();
    const size_t bytes = std::min(kTcpWriteBytes, buffer->view().size() - taken_bytes_);
    const int64_t passed_ns = tcp_->Write(bytes, line, now_ns);
    taken_bytes_ += bytes;
    if (taken_bytes_ < buffer->view().size()) continue;
    taken_bytes_ = 0;
    pending_.erase(pending_.begin());
    Travel(buffer, now_ns, passed_ns);
  }
  writing_ = !pending_.empty();
  // Linux reports a socket as writable when half of the limit is left.
  written_ns_ = writing_ ? tcp_->DrainedNs(unsent_bytes_max_ / 2, now_ns) : now_ns;
  Schedule(written_ns_, EventKind::kWritten);
}

void FakeLink::Written() {
  // A later write is not complete yet.
  if (network_->now_ns() < written_ns_) return;
  writing_ = false;
  if (over_ || broken_) return;
  if (!pending_.empty()) {
    Write();
  } else {
    TellWritable();
  }
}

void FakeLink::TellWritable() {
  if (!over_ && writable() && events_ != nullptr) events_->OnLinkWritable();
}

int64_t FakeLink::Transmit(int64_t leaves_ns, int64_t extra_delay_ns) {
  const int64_t delay_ns = out_->delay_ns + out_->foreign.At(leaves_ns);
  const int64_t due_ns = leaves_ns + delay_ns;
  // A packet behind a lost one waits for the retransmission of that one.
  const int64_t sent_ns =
      last_arrival_ns_ >= out_->drops_until_ns + out_->delay_ns
          ? leaves_ns
          : FakeNetwork::AfterDrops(*out_, leaves_ns,
                                    kTimeoutNsMin + in_->delay_ns + out_->delay_ns);
  last_arrival_ns_ = std::max(last_arrival_ns_, sent_ns + delay_ns + extra_delay_ns);
  if (last_arrival_ns_ >= due_ns + kTimeoutNsMin) {
    if (leaves_ns >= stuck_until_ns_) stuck_since_ns_ = leaves_ns;
    stuck_until_ns_ = last_arrival_ns_;
  }
  return last_arrival_ns_;
}

void FakeLink::LoseAcknowledgements() {
  const int64_t now_ns = network_->now_ns();
  if (last_arrival_ns_ <= now_ns || now_ns < stuck_until_ns_) return;
  stuck_since_ns_ = now_ns;
  stuck_until_ns_ =
      FakeNetwork::AfterDrops(*out_, now_ns, kTimeoutNsMin + in_->delay_ns + out_->delay_ns);
}

void FakeLink::Travel(FakeBuffer* buffer, int64_t begins_ns, int64_t leaves_ns) {
  if (!gathered_.empty() && gathered_.front().buffer == buffer) ReadSegments();
  sent_bytes_ += buffer->view().size();
  const uint64_t number = travelled_frames_++;
  std::shared_ptr<FakeLink> other = other_.lock();
  if (buffer->view().size() > out_->frame_bytes_max) {
    Break(kRetriesNs, "no response from the peer", /*late=*/true);
  }
  if (broken_ || other == nullptr || other->over_) {
    if (network_->faults_ != nullptr) {
      network_->faults_->OnDroppedFrame({local_address_, remote_address_, connection_},
                                        buffer->view());
    }
    buffer->Unref();
    return;
  }
  FrameFate fate;
  if (network_->faults_ != nullptr) {
    fate =
        network_->faults_->OnFrame({local_address_, remote_address_, connection_}, buffer->bytes());
  }
  const int64_t first_ns = std::max(begins_ns, out_->drops_until_ns) + kPartNs;
  for (int64_t at_ns = first_ns; at_ns < leaves_ns; at_ns += kPartNs) {
    const int64_t arrives_ns = std::max(last_arrival_ns_, at_ns + out_->delay_ns);
    other->Schedule(arrives_ns, EventKind::kPart);
  }
  FakeProvider::Event event;
  event.kind = EventKind::kFrame;
  event.cut = fate.cut;
  event.link = std::move(other);
  event.buffer = buffer;
  FakeProvider* provider = event.link->provider_;
  const int64_t arrives_ns = Transmit(leaves_ns, fate.extra_delay_ns);
  if (has_card_) {
    kept_frames_[number - forgotten_frames_].confirmed_ns =
        std::max(arrives_ns + in_->delay_ns, event.link->held_until_ns_);
  }
  provider->Schedule(arrives_ns, std::move(event));
}

void FakeLink::ArrivePart() {
  if ((broken_ && !late_) || events_ == nullptr) return;
  events_->OnPartialFrame();
}

void FakeLink::Arrive(FakeBuffer* buffer, FrameFate::Cut cut) {
  if (broken_ && !late_) return;
  arrived_bytes_ += buffer->view().size();
  uint32_t& left = in_->frames_left;
  if (cut != FrameFate::Cut::kBefore && left > 0) {
    if (left != UINT32_MAX) --left;
    if (events_ != nullptr) {
      buffer->Arrive(network_->held_);
      ++*received_frames_;
      if (network_->faults_ != nullptr) {
        network_->faults_->OnArrival({remote_address_, local_address_, connection_},
                                     buffer->view());
      }
      events_->OnFrame(buffer, buffer->view());
    }
  }
  if (cut != FrameFate::Cut::kNo || left == 0) {
    left = UINT32_MAX;
    network_->Break(this, 0, 0);
    // The link may have failed before. Frames that are still in flight would arrive after a gap.
    late_ = false;
  }
}

}  // namespace hawser
