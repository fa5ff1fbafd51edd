#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_LARGE_REQUESTS_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_LARGE_REQUESTS_H_

// Receives the requests of other servers that travel as content.

#include <atomic>
#include <cstdint>
#include <exception>
#include <libnuraft/nuraft.hxx>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "adapters/nuraft/internal/content.h"
#include "adapters/nuraft/internal/large_responses.h"
#include "adapters/nuraft/internal/memory.h"
#include "adapters/nuraft/internal/messages.h"
#include "adapters/nuraft/internal/requests.h"
#include "adapters/nuraft/internal/servers.h"
#include "adapters/nuraft/internal/timers.h"
#include "base/one_thread.h"
#include "transport/content.h"
#include "transport/options.h"
#include "transport/transport.h"

namespace hawser {

// Collects large requests, and passes the complete ones to their raft_servers. Each NuRaftTransport
// owns one instance.
//
// A leader sends nothing else to a follower while such a request is open, so its bytes count as
// heartbeats. Another request of that leader and group replaces one that is not complete.
//
// Threads: Open must be called on the thread of the transport. Requests are decoded on a thread of
// this object, which starts with the first one.
class NuRaftLargeRequests {
 public:
  // All arguments must outlive this object, and `timers` must stop before it is destroyed.
  NuRaftLargeRequests(const Options* options, NuRaftServers* servers, NuRaftTimers* timers)
      : options_(*options), servers_(*servers), timers_(*timers) {}

  // Handles a call to kNuRaftLargeRequestEndpoint of `transport`.
  absl::StatusOr<CallContent> Open(Transport* transport, NodeId from, absl::string_view request) {
    const std::optional<NuRaftContentHeader> header = NuRaftContentHeader::Decode(request);
    if (!header.has_value()) return absl::InvalidArgumentError("the request is malformed");
    const std::optional<::nuraft::raft_params> params = servers_.Parameters(header->group);
    if (!params.has_value()) return absl::UnavailableError(NuRaftRequests::kNoServer);
    if (!decoder_.Start()) return absl::ResourceExhaustedError(kNuRaftNoThread);
    const auto arrival = std::make_shared<Arrival>(from, *header);
    if (header->type != ::nuraft::client_request) Replace(arrival);
    auto share =
        NuRaftCharge(transport, NuRaftDirection::kReceived, from, header->group, header->bytes);
    if (!share.has_value()) return absl::ResourceExhaustedError(kNuRaftNoRoom);
    arrival->share = *std::move(share);
    if (header->type != ::nuraft::client_request) Watch(arrival, params->heart_beat_interval_);
    auto reader = std::make_unique<NuRaftResponseReader>();
    auto writer = std::make_unique<Writer>(this, arrival, reader->Responder());
    return CallContent{std::move(reader), std::move(writer)};
  }

 private:
  enum class Stage : uint8_t { kArriving, kDecoding, kEnded };

  // A request that NuRaft does not have yet. Only the atomic and constant members are shared.
  struct Arrival {
    Arrival(NodeId from, NuRaftContentHeader header) : from(from), header(header) {}

    const NodeId from;
    const NuRaftContentHeader header;
    std::atomic<Stage> stage{Stage::kArriving};
    std::atomic<bool> has_moved{true};  // True if bytes have arrived since Watch has looked.
    MemoryCharge share;
    NuRaftContent content;
    ::nuraft::ptr<::nuraft::req_msg> request;  // Null until it is decoded, and if it is malformed.
    std::string metadata;
  };

  // Decodes the request during the last Write, so that Finish can pass it on without a delay.
  class Writer final : public ContentWriter {
   public:
    Writer(NuRaftLargeRequests* owner, std::shared_ptr<Arrival> arrival, CallResponder responder)
        : owner_(*owner), arrival_(std::move(arrival)), responder_(std::move(responder)) {}

    void Write(absl::string_view bytes, Lease /*lease*/, Done done) override {
      Arrival& arrival = *arrival_;
      if (arrival.stage != Stage::kArriving ||
          bytes.size() > arrival.header.bytes - arrival.content.bytes()) {
        return std::move(done)(absl::AbortedError("the request was replaced, or is too long"));
      }
      arrival.has_moved = true;
      const absl::Status status = arrival.content.Add(bytes);
      if (arrival.content.bytes() < arrival.header.bytes) return std::move(done)(status);
      arrival.stage = Stage::kDecoding;
      owner_.decoder_.executor()(
          [arrival = arrival_, check = owner_.options_.checksums,
           done = std::move(done)]() mutable { std::move(done)(Decode(arrival.get(), check)); });
    }

    void Finish(Done done) override {
      Arrival& arrival = *arrival_;
      arrival.stage = Stage::kEnded;
      owner_.servers_.OnLargeRequest(arrival.header.group, arrival.from, std::move(arrival.request),
                                     arrival.metadata, std::move(arrival.share),
                                     std::move(responder_));
      std::move(done)(absl::OkStatus());
    }

   private:
    NuRaftLargeRequests& owner_;
    const std::shared_ptr<Arrival> arrival_;
    CallResponder responder_;
  };

  static absl::Status Decode(Arrival* arrival, bool check_crc) {
    try {
      const std::string bytes = std::move(arrival->content).Join();
      arrival->request = DecodeNuRaftRequest(bytes, check_crc, &arrival->metadata);
    } catch (const std::exception& exception) {
      return absl::ResourceExhaustedError(exception.what());
    }
    return absl::OkStatus();
  }

  // Frees the memory of the request that the sender of `arrival` has given up, if there is one.
  void Replace(const std::shared_ptr<Arrival>& arrival) {
    const std::shared_ptr<Arrival> earlier =
        std::exchange(latest_[{arrival->from, arrival->header.group}], arrival).lock();
    if (earlier == nullptr || earlier->stage != Stage::kArriving) return;
    earlier->stage = Stage::kEnded;
    earlier->content = {};
    earlier->share = nullptr;
  }

  // Reports to the raft_server in each interval in which the request has made progress.
  void Watch(const std::weak_ptr<Arrival>& weak, int32_t interval_ms) {
    const std::shared_ptr<Arrival> arrival = weak.lock();
    if (arrival == nullptr || arrival->stage == Stage::kEnded) return;
    if (arrival->has_moved.exchange(false) || arrival->stage == Stage::kDecoding) {
      servers_.OnProgress(arrival->header.group, arrival->header.term);
    }
    ::nuraft::ptr<::nuraft::delayed_task> next =
        std::make_shared<NuRaftTask>([this, weak, interval_ms] { Watch(weak, interval_ms); });
    timers_.schedule(next, interval_ms);
  }

  const Options& options_;
  NuRaftServers& servers_;
  NuRaftTimers& timers_;
  std::map<std::pair<NodeId, GroupId>, std::weak_ptr<Arrival>> latest_;
  OneThread decoder_;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_LARGE_REQUESTS_H_
