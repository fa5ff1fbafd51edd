#include "bench/links/link_end.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "bench/support/clock.h"
#include "transport/link/grpc/grpc_provider.h"
#include "transport/link/rdma/rdma_provider.h"
#include "transport/link/rdma/verbs.h"
#include "transport/wire/frame.h"
#include "transport/wire/frame_bodies.h"

namespace hawser::bench {
namespace {

constexpr int64_t kAtOnce = 0;
// How long to wait until the RDMA devices are open.
constexpr int64_t kOpenNs = int64_t{5} * 1'000'000'000;
constexpr int64_t kPatienceNs = int64_t{20} * 1'000'000'000;
// The amount of data that the transport sends with one Flush().
constexpr size_t kFlushBytesMax = 256 * 1024;
constexpr TicketParties kParties = {1, 1, 2, 2};

std::string AtAnyPort(const std::string& host) { return absl::StrCat(host, ":0"); }

}  // namespace

LinkEnd::~LinkEnd() {
  if (link_poller_ != nullptr) link_poller_->Shutdown();
}

Options LinkEnd::ProviderOptions(const std::string& host) const {
  Options options;
  options.node_id = accepts_ ? kParties.acceptor : kParties.dialer;
  options.cluster_id = "bench";
  options.listen_address = AtAnyPort(host);
  options.rdma_listen_address = AtAnyPort(host);
  options.allow_insecure_network = true;
  options.rdma_slot_bytes = case_.slot_bytes;
  if (case_.waiting != Waiting::kAdapt) options.tuning.rdma_spin_us_max = 0;
  return options;
}

absl::Status LinkEnd::Start() {
  const Options options = ProviderOptions(accepts_ ? case_.there : case_.here);
  absl::StatusOr<std::unique_ptr<EpollPoller>> poller = EpollPoller::Create();
  if (!poller.ok()) return poller.status();
  poller_ = *std::move(poller);
  if (case_.kind == LinkKind::kGrpc) {
    absl::StatusOr<std::unique_ptr<GrpcProvider>> provider =
        GrpcProvider::Create(options, poller_.get());
    if (!provider.ok()) return provider.status();
    provider_ = *std::move(provider);
  } else {
    absl::StatusOr<Verbs*> verbs = LoadVerbs();
    if (!verbs.ok()) return verbs.status();
    absl::StatusOr<std::unique_ptr<RdmaProvider>> provider =
        RdmaProvider::Create(options, *verbs, poller_.get());
    if (!provider.ok()) return provider.status();
    rdma_ = provider->get();
    provider_ = *std::move(provider);
  }
  link_poller_ =
      std::make_unique<LinkPoller>(poller_.get(), std::vector<LinkProvider*>{provider_.get()});
  link_poller_->Start(this);
  // The provider opens the devices on another thread.
  const int64_t patience_end_ns = poller_->NowNs() + kOpenNs;
  while (rdma_ != nullptr && rdma_->addresses().empty() && poller_->NowNs() < patience_end_ns) {
    link_poller_->Poll(poller_->NowNs() + kOpenNs / 1000);
  }
  frame_bytes_max_ = options.tuning.grpc_frame_bytes_max;
  return absl::OkStatus();
}

absl::Status LinkEnd::Dial(ControlChannel* other) {
  if (absl::Status status = Start(); !status.ok()) return status;
  absl::StatusOr<std::string> address = other->Receive();
  if (!address.ok()) return address.status();
  if (rdma_ == nullptr) {
    link_ = provider_->Dial(*address, this);
    return WaitForLink();
  }
  if (rdma_->addresses().empty()) return absl::UnavailableError(rdma_->absence());
  const std::string own_host = ParseAddress(rdma_->addresses()[0])->host;
  absl::StatusOr<TicketRequest> request = rdma_->Ask({own_host, *address}, /*epoch=*/1);
  if (!request.ok()) return request.status();
  if (absl::Status sent = other->Send(EncodeTicketRequest(*request)); !sent.ok()) return sent;
  absl::StatusOr<std::string> ticket = other->Receive();
  if (!ticket.ok()) return ticket.status();
  Control control;
  if (!DecodeControl(*ticket, &control) || control.kind != Control::Kind::kTicket) {
    return absl::InternalError("the responding process sent no ticket");
  }
  link_ = rdma_->Redeem(kParties, *request, control.ticket, this);
  if (link_ == nullptr) return absl::InternalError("the ticket is invalid");
  return WaitForLink();
}

absl::Status LinkEnd::Accept(ControlChannel* other) {
  accepts_ = true;
  if (absl::Status status = Start(); !status.ok()) return status;
  if (rdma_ != nullptr && rdma_->addresses().empty()) {
    return absl::UnavailableError(rdma_->absence());
  }
  if (absl::Status sent = other->Send(provider_->listen_address()); !sent.ok()) return sent;
  if (rdma_ == nullptr) return WaitForLink();
  absl::StatusOr<std::string> request = other->Receive();
  if (!request.ok()) return request.status();
  Control control;
  if (!DecodeControl(*request, &control) || control.kind != Control::Kind::kTicketRequest) {
    return absl::InternalError("the measuring process did not request a ticket");
  }
  Ticket ticket;
  std::string why;
  if (rdma_->Issue(kParties, control.ticket_request, &ticket, &why) != CloseReason::kNone) {
    return absl::InternalError(why);
  }
  if (absl::Status sent = other->Send(EncodeTicket(ticket)); !sent.ok()) return sent;
  return WaitForLink();
}

absl::Status LinkEnd::WaitForLink() {
  const int64_t deadline_ns = NowNs() + kPatienceNs;
  while (!up_ && !down_ && NowNs() < deadline_ns) link_poller_->Poll(deadline_ns);
  if (down_) return absl::UnavailableError(absl::StrCat("the link failed: ", down_text_));
  if (!up_) return absl::DeadlineExceededError("the link was not established in time");
  frame_bytes_max_ = std::min<size_t>(frame_bytes_max_, link_->frame_bytes_max());
  return absl::OkStatus();
}

LinkEvents* LinkEnd::OnAccepted(Link* link) {
  if (!accepts_ || up_) return nullptr;
  link_ = link;
  up_ = true;
  return this;
}

void LinkEnd::OnLinkDown(absl::string_view text) {
  down_ = true;
  down_text_ = std::string(text);
}

void LinkEnd::OnFrame(ReceiveBuffer* buffer, absl::string_view frame) {
  received_bytes_ += frame.size();
  if (frame.size() == kFrameHeaderBytes) ++received_acks_;
}

void LinkEnd::Send(uint64_t count, size_t bytes) {
  message_bytes_ = bytes;
  left_bytes_ += count * bytes;
  if (left_of_message_ == 0) left_of_message_ = bytes;
}

void LinkEnd::Pump() {
  while (left_bytes_ > 0 && !down_ && link_->writable()) {
    size_t flush_bytes = 0;
    while (left_bytes_ > 0 && flush_bytes < kFlushBytesMax && link_->writable()) {
      // gRPC links accept only a small first frame, because it is usually a HELLO.
      const size_t bytes =
          std::min(left_of_message_, std::exchange(sent_, true) ? frame_bytes_max_ : 4096);
      const FrameBuffer frame = link_->Allocate(bytes);
      FrameHeader header;
      header.type = FrameType::kFragment;
      EncodeFrameHeader(header, frame.data);
      link_->Send(frame, bytes);
      flush_bytes += bytes;
      left_bytes_ -= bytes;
      left_of_message_ -= bytes;
      if (left_of_message_ == 0) left_of_message_ = message_bytes_;
    }
    link_->Flush();
  }
}

void LinkEnd::Turn() {
  Pump();
  if (const int64_t now_ns = NowNs();
      now_ns < link_poller_->SpinUntilNs(/*has_spare_core=*/false)) {
    link_poller_->PollMemory(now_ns);
  } else {
    link_poller_->Poll(case_.waiting == Waiting::kSpin ? kAtOnce : kNever);
  }
}

RdmaCounters LinkEnd::counters() const {
  return rdma_ == nullptr ? RdmaCounters() : rdma_->counters();
}

}  // namespace hawser::bench
