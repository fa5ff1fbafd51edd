#include "bench/check/stream_checks.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/time.h"
#include "bench/check/checked_data.h"
#include "bench/check/fabric_probe.h"
#include "bench/check/node_pair.h"
#include "bench/report/table.h"
#include "bench/support/clock.h"
#include "bench/support/workload.h"
#include "transport/options.h"

namespace hawser::bench::check {
namespace {

constexpr uint64_t kEndless = uint64_t{1} << 60;
constexpr int kByteAttempts = 5;
constexpr uint64_t kByteCycles = 4;
constexpr int kCuts = 20;
// Entries of up to 16 KiB span several frames, and arrive too fast to be taken for a pause.
constexpr uint32_t kCutSizeBits = 14;
constexpr uint32_t kCutGapUs = 1000;
constexpr absl::Duration kTimeBetweenCuts = absl::Milliseconds(200);
constexpr absl::Duration kReturnPatience = absl::Seconds(30);
// How long the stream can take to return to RDMA after a probe has found that the fabric works.
constexpr absl::Duration kLateReturnPatience = absl::Seconds(5);
// A part of the cause of a fallback after rdma_silent_ms.
constexpr char kCauseOfWatch[] = "the card has confirmed nothing";
// At rest, the entries resemble the heartbeats of a Raft.
constexpr uint32_t kRestSizeBits = 6;
constexpr uint32_t kRestGapUs = 100'000;

NodeRequest TrafficRequest(uint64_t entries, uint32_t size_bits = 0, uint32_t gap_us = 0) {
  NodeRequest request;
  request.mutable_traffic()->set_entries(entries);
  request.mutable_traffic()->set_size_bits(size_bits);
  request.mutable_traffic()->set_gap_us(gap_us);
  return request;
}

std::string MedianAndMaximum(const std::vector<double>& ms) {
  return absl::StrFormat("median %.0f ms, at most %.0f ms", Median(ms),
                         *std::max_element(ms.begin(), ms.end()));
}

// A StreamChecks runs the steps with one pair of nodes. Each step begins and ends without traffic,
// on RDMA. There is one per check. Threads: the main thread.
class StreamChecks {
 public:
  StreamChecks(const CheckPlan& plan, CheckReport* report) : plan_(plan), report_(*report) {}

  absl::Status Run() {
    report_.BeginStep("Encrypted entries and snapshots, in both directions");
    if (absl::Status status = nodes_.Start(plan_); !status.ok()) return status;
    if (absl::Status status = CompareBytes(); !status.ok()) return status;
    report_.BeginStep(absl::StrCat(kCuts, " silent cuts of RDMA"));
    if (absl::Status status = Cut(); !status.ok()) return status;
    report_.BeginStep("False alarms");
    return CountAlarms();
  }

 private:
  // Repeats the traffic until all of it has used RDMA.
  absl::Status CompareBytes() {
    NodeRequest request = TrafficRequest(kByteCycles * SizeCycle(kSizeBitsMax), kSizeBitsMax);
    request.set_send_snapshot(true);
    for (int attempt = 0; attempt < kByteAttempts; ++attempt) {
      const uint64_t departures = nodes_.departures();
      const uint64_t snapshots = ReceivedSnapshots();
      absl::Status status = nodes_.AskBoth(request);
      if (status.ok()) status = Settle();
      if (!status.ok()) return status;
      if (nodes_.departures() != departures) {
        report_.Add(absl::StrCat("Repeated after a fallback: ", nodes_.state(0).fallback_cause()));
        continue;
      }
      if (ReceivedSnapshots() != snapshots + 2) {
        return Symptom(
            absl::StrCat("a snapshot has not arrived: ", nodes_.state(0).snapshot_error(), " ",
                         nodes_.state(1).snapshot_error()));
      }
      report_.Add(absl::StrCat("Each node has received ", request.traffic().entries(),
                               " entries with sizes from 0 to 1 MiB, and a snapshot of ",
                               kSnapshotBytes >> 20, " MiB. All bytes were right."));
      return absl::OkStatus();
    }
    return NotReady(absl::StrCat("the stream does not stay on RDMA under load\nTo solve this: ",
                                 AdviceAgainstAlarms()));
  }

  absl::Status Cut() {
    const uint64_t lost = nodes_.lost();
    absl::Status status = nodes_.AskBoth(TrafficRequest(kEndless, kCutSizeBits, kCutGapUs));
    for (int cut = 0; cut < kCuts && status.ok(); ++cut) status = CutOnce(/*node=*/cut % 2);
    if (!status.ok()) return status;
    report_.Add(absl::StrCat("Pause of the messages: ", MedianAndMaximum(pauses_ms_), "."));
    report_.Add(absl::StrCat("Return to RDMA, with at most 0.1 s between attempts: ",
                             MedianAndMaximum(returns_ms_), "."));
    report_.Add("How machine 1 has learned of the cuts:");
    for (const auto& [cause, count] : causes_) report_.Add(absl::StrCat("  ", count, " x ", cause));
    status = StopTraffic();
    report_.Add(absl::StrCat("Messages reported as lost: ", nodes_.lost() - lost, "."));
    return status;
  }

  absl::Status CutOnce(int node) {
    absl::Status status = nodes_.Watch(kTimeBetweenCuts);
    if (status.ok()) status = AwaitRdma();
    // The count must be that of a stream on RDMA, or a fallback just before the cut is missed.
    const uint64_t departures = nodes_.departures();
    NodeRequest request;
    request.set_reset_gap(true);
    if (status.ok()) status = nodes_.AskBoth(request);
    const int64_t begin_ns = NowNs();
    request.set_cut(true);
    if (status.ok()) status = nodes_.Ask(node, request);
    if (status.ok()) {
      status = nodes_.WaitUntil(kReturnPatience, [&] { return nodes_.departures() > departures; });
    }
    if (absl::IsDeadlineExceeded(status)) {
      return Symptom("the stream has not left RDMA after a cut");
    }
    request.Clear();
    request.set_end_cut(true);
    if (status.ok()) status = nodes_.Ask(node, request);
    if (status.ok()) status = AwaitRdma();
    if (!status.ok()) return status;
    returns_ms_.push_back(static_cast<double>(NowNs() - begin_ns) / 1e6);
    const int64_t pause_us =
        std::max(nodes_.state(0).longest_gap_us(), nodes_.state(1).longest_gap_us());
    pauses_ms_.push_back(static_cast<double>(pause_us) / 1e3);
    ++causes_[nodes_.state(0).fallback_cause()];
    report_.Show(absl::StrFormat("cut %d: a pause of %.0f ms, and back on RDMA after %.0f ms",
                                 pauses_ms_.size(), pauses_ms_.back(), returns_ms_.back()));
    return absl::OkStatus();
  }

  absl::Status CountAlarms() {
    const uint64_t departures = nodes_.departures();
    absl::Status status = WatchTraffic("Under load", TrafficRequest(kEndless, kSizeBitsMax));
    if (!status.ok()) return status;
    status = WatchTraffic("At rest", TrafficRequest(kEndless, kRestSizeBits, kRestGapUs));
    if (!status.ok()) return status;
    const std::string option = absl::StrCat("rdma_silent_ms=", SilentMs());
    const bool has_alarms = nodes_.departures() != departures;
    if (has_alarms) report_.Add(absl::StrCat("The last cause: ", nodes_.state(0).fallback_cause()));
    const auto is_of_watch = [](const auto& cause) {
      return absl::StrContains(cause.first, kCauseOfWatch);
    };
    if (std::none_of(causes_.begin(), causes_.end(), is_of_watch)) {
      report_.Add(absl::StrCat(
          option, " is not tested: it has noticed no cut. It is off with 0, iWARP or soft-RoCE."));
    } else if (has_alarms) {
      report_.Add(absl::StrCat(option, " does not suit this fabric; ", AdviceAgainstAlarms(), "."));
    } else {
      report_.Add(absl::StrCat(option, " suits this fabric."));
    }
    return absl::OkStatus();
  }

  absl::Status WatchTraffic(absl::string_view name, const NodeRequest& traffic) {
    report_.Show(absl::StrFormat("%s, for %g s...", name, plan_.seconds));
    const uint64_t departures = nodes_.departures();
    const uint64_t bytes = ReceivedBytes();
    absl::Status status = nodes_.AskBoth(traffic);
    if (status.ok()) status = nodes_.Watch(absl::Seconds(plan_.seconds));
    if (status.ok()) status = StopTraffic();
    if (!status.ok()) return status;
    report_.Add(absl::StrFormat(
        "%s: %d needless fallbacks in %g s, with %.1f MB in both directions together.", name,
        nodes_.departures() - departures, plan_.seconds,
        static_cast<double>(ReceivedBytes() - bytes) / 1e6));
    return absl::OkStatus();
  }

  absl::Status StopTraffic() {
    const absl::Status status = nodes_.AskBoth(TrafficRequest(/*entries=*/0));
    return status.ok() ? Settle() : status;
  }

  // Waits for the end of the traffic and for RDMA, and checks that nothing was lost.
  absl::Status Settle() {
    if (absl::Status status = nodes_.Drain(); !status.ok()) return status;
    // The confirmations of iWARP prove no delivery, so its fallback may report losses.
    if (nodes_.lost() > 0 && !plan_.has_iwarp) {
      return Symptom(absl::StrCat(nodes_.lost(),
                                  " messages were reported as lost; the last fallback: ",
                                  nodes_.state(0).fallback_cause()));
    }
    return AwaitRdma();
  }

  absl::Status AwaitRdma() {
    const auto on_rdma = [this] { return nodes_.on_rdma(); };
    absl::Status status = nodes_.WaitUntil(kReturnPatience, on_rdma);
    if (!absl::IsDeadlineExceeded(status)) return status;
    const std::string why = nodes_.RdmaText();
    status = FindCause(plan_, absl::StrCat("the stream has not returned to RDMA: ", why), &report_);
    // The fabric can recover during the probe. The stream then returns as well.
    if (IsNotReady(status) || !nodes_.WaitUntil(kLateReturnPatience, on_rdma).ok()) return status;
    return NotReady(absl::StrCat("RDMA was down for more than ",
                                 absl::ToInt64Seconds(kReturnPatience), " s: ", why,
                                 "\nTo solve this: check the cable and the switch"));
  }

  uint32_t SilentMs() const {
    Options options;
    for (const std::string& option : plan_.workload.options()) {
      const auto [name, value] = SplitOption(option);
      options.Set(name, value).IgnoreError();  // The flag was checked.
    }
    return options.tuning.rdma_silent_ms;
  }

  std::string AdviceAgainstAlarms() const {
    return absl::StrCat("use a lossless traffic class, or try --options=rdma_silent_ms=",
                        std::max(5 * SilentMs(), 100u));
  }

  uint64_t ReceivedBytes() const {
    return nodes_.state(0).received_bytes() + nodes_.state(1).received_bytes();
  }
  uint64_t ReceivedSnapshots() const {
    return nodes_.state(0).received_snapshots() + nodes_.state(1).received_snapshots();
  }

  const CheckPlan& plan_;
  CheckReport& report_;
  NodePair nodes_;
  // The results of the cuts.
  std::vector<double> pauses_ms_;
  std::vector<double> returns_ms_;
  std::map<std::string, int> causes_;
};

}  // namespace

absl::Status CheckStream(const CheckPlan& plan, CheckReport* report) {
  return StreamChecks(plan, report).Run();
}

}  // namespace hawser::bench::check
