#include "bench/links/link_report.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "bench/replication/host.h"
#include "bench/report/json_file.h"
#include "bench/report/table.h"

namespace hawser::bench {
namespace {

std::string CaseName(const LinkMeasurement& m) {
  return absl::StrCat(
      m.link() == "rdma" ? absl::StrCat("rdma ", m.slot_bytes() / 1024, "K slots") : m.link(), ", ",
      m.wait(), ", ", ByteSize(m.bytes()));
}

std::string Range(double least, double most) {
  return absl::StrCat(Short(least), "-", Short(most));
}

}  // namespace

const char* WaitingName(Waiting waiting) {
  switch (waiting) {
    case Waiting::kSpin:
      return "spin";
    case Waiting::kSleep:
      return "sleep";
    case Waiting::kAdapt:
      return "adapt";
  }
  return "";
}

const char* LinkTestName(LinkTest test) {
  return test == LinkTest::kPingPong ? "pingpong" : "stream";
}

LinkMeasurement ToMeasurement(const LinkCase& c, const LinkResult& result, int round) {
  const auto us = [](int64_t ns) { return static_cast<double>(ns) / 1e3; };
  const double seconds = static_cast<double>(result.duration_ns) / 1e9;
  // A round trip counts as one message.
  const auto messages = static_cast<double>(std::max<uint64_t>(result.messages, 1));
  LinkMeasurement m;
  m.set_link(c.kind == LinkKind::kRdma ? "rdma" : "grpc");
  m.set_test(LinkTestName(c.test));
  m.set_wait(WaitingName(c.waiting));
  m.set_bytes(static_cast<uint32_t>(c.message_bytes));
  m.set_slot_bytes(c.slot_bytes);
  m.set_round(round);
  m.set_messages(static_cast<double>(result.messages));
  LinkMetrics* const metrics = m.mutable_metrics();
  metrics->set_min_us(us(result.min_ns));
  metrics->set_p50_us(us(result.p50_ns));
  metrics->set_p99_us(us(result.p99_ns));
  metrics->set_max_us(us(result.max_ns));
  metrics->set_messages_per_second(m.messages() / seconds);
  metrics->set_mb_per_second(m.messages() / seconds * static_cast<double>(c.message_bytes) / 1e6);
  metrics->set_cpu_us_per_message(us(result.cpu_ns) / messages);
  metrics->set_frames_per_message(static_cast<double>(result.frames) / messages);
  metrics->set_doorbells_per_message(static_cast<double>(result.doorbells) / messages);
  metrics->set_wakes_per_message(static_cast<double>(result.wakes) / messages);
  return m;
}

void AddSummaries(LinkResults* run) {
  // Each round measures the same cases in the same order.
  const int cases = run->measurements_size() / run->rounds();
  for (int i = 0; i < cases; ++i) {
    std::vector<const google::protobuf::Message*> rounds;
    for (int j = i; j < run->measurements_size(); j += cases) {
      rounds.push_back(&run->measurements(j).metrics());
    }
    LinkMeasurement* const summary = run->add_summary();
    *summary = run->measurements(i);
    summary->clear_round();
    summary->clear_messages();
    summary->clear_metrics();
    SummarizeFields(rounds, summary->mutable_median(), summary->mutable_min(),
                    summary->mutable_max());
  }
}

std::string FormatLinkHeader(const LinkResults& run) {
  const Host& host = run.host();
  std::string header = absl::StrCat(
      "hawser link_pingpong: single links between two processes, ", run.here(), " and ",
      run.there(), "\n  machine    ", host.cpu_model(), ", ", host.cores(), " cores, ",
      host.memory(), "; ", host.os(), ", kernel ", host.kernel(), "\n  date       ", run.date(),
      ", commit ", run.commit(), "\n  build      ", host.build(), ", ", host.compiler(),
      "\n  measured   ", absl::StrFormat("%g", run.seconds()),
      " s each after a warm-up of a fifth of this time, ", run.rounds(), " rounds\n");
  if (!IsOptimizedBuild()) {
    absl::StrAppend(&header,
                    "  WARNING    not an optimized build: the times are not valid results\n");
  }
  return header;
}

std::string FormatLinkProgress(const LinkResults& run, const LinkMeasurement& m, size_t total) {
  const bool pingpong = m.test() == LinkTestName(LinkTest::kPingPong);
  return absl::StrFormat("[%3d/%d] round %d/%d  %s %s: %s %s\n", run.measurements_size(), total,
                         m.round(), run.rounds(), m.test(), CaseName(m),
                         Short(pingpong ? m.metrics().p50_us() : m.metrics().mb_per_second()),
                         pingpong ? "us" : "MB/s");
}

std::string FormatLinkTables(const LinkResults& run) {
  Table pingpong({"one way, us", "min", "p50", "min-max", "p99", "max", "CPU us", "wakes"});
  Table stream(
      {"stream", "MB/s", "min-max", "messages/s", "CPU us", "frames", "doorbells", "wakes"});
  for (const LinkMeasurement& m : run.summary()) {
    const LinkMetrics& median = m.median();
    if (m.test() == LinkTestName(LinkTest::kPingPong)) {
      pingpong.Add({CaseName(m), Short(m.min().min_us()), Short(median.p50_us()),
                    Range(m.min().p50_us(), m.max().p50_us()), Short(median.p99_us()),
                    Short(m.max().max_us()), Short(median.cpu_us_per_message()),
                    Short(median.wakes_per_message())});
    } else {
      stream.Add({CaseName(m), Short(median.mb_per_second()),
                  Range(m.min().mb_per_second(), m.max().mb_per_second()),
                  Short(median.messages_per_second()), Short(median.cpu_us_per_message()),
                  Short(median.frames_per_message()), Short(median.doorbells_per_message()),
                  Short(median.wakes_per_message())});
    }
  }
  std::string text;
  for (const Table* table : {&pingpong, &stream}) {
    if (!table->empty()) absl::StrAppend(&text, "\n", table->Format());
  }
  return absl::StrCat(text, "\nMedians of ", run.rounds(),
                      " rounds; min and max are those of all rounds. One-way times are half of the "
                      "round-trip time.\nCPU us: CPU time of both processes per message or round "
                      "trip. Frames, doorbells, wakes: per message, in the\nmeasuring process, "
                      "only for RDMA.\n");
}

}  // namespace hawser::bench
