#include "admin/server/report_exchange.h"

#include <cmath>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "admin/diagnosis/members.h"
#include "admin/diagnosis/remote_text.h"
#include "base/clock.h"
#include "transport/internal/adapter_api.h"
#include "transport/wire/clean_text.h"

namespace hawser::admin {
namespace {

constexpr int64_t kSecondNs = 1000 * kMs;
constexpr int64_t kAskEveryNs = 2 * kSecondNs;
constexpr int64_t kReportAgeMaxNs = 7 * kSecondNs;
constexpr absl::Duration kPatience = absl::Seconds(2);
constexpr size_t kReportBytesMax = 64 * 1024;
constexpr size_t kStatusBytesMax = 4096;
constexpr int kFiguresMax = 32;

bool IsFigureName(absl::string_view name) {
  return !name.empty() &&
         name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_") == absl::string_view::npos;
}

// Makes a peer's report safe for logs, terminals, links and printed commands.
void CleanReport(NodeReport* report) {
  CleanTexts(report);
  if (!IsHostPort(report->admin_address())) report->clear_admin_address();
  if (!IsHostPort(report->http_address())) report->clear_http_address();
}

}  // namespace

Application ParseStatus(absl::string_view text) {
  Application application;
  for (absl::string_view line : absl::StrSplit(text.substr(0, kStatusBytesMax), '\n')) {
    line = absl::StripAsciiWhitespace(line);
    const std::vector<absl::string_view> pair = absl::StrSplit(line, absl::MaxSplits('=', 1));
    double value = 0;
    if (pair.size() == 2 && IsFigureName(pair[0]) && absl::SimpleAtod(pair[1], &value) &&
        std::isfinite(value)) {
      if (application.figures_size() == kFiguresMax) continue;
      Figure* const figure = application.add_figures();
      figure->set_name(std::string(pair[0]));
      figure->set_value(value);
    } else if (!line.empty()) {
      if (!application.text().empty()) application.mutable_text()->append(", ");
      application.mutable_text()->append(CleanText(line, kStatusBytesMax));
    }
  }
  return application;
}

void ReportExchange::set_addresses(const NodeReport& addresses) {
  MutexLock lock(&mu_);
  addresses_ = addresses;
}

void ReportExchange::SetStatus(absl::string_view text) {
  Application application = ParseStatus(text);
  MutexLock lock(&mu_);
  application_ = std::move(application);
}

void ReportExchange::Ask(const StreamList& list, int64_t now_ns, absl::Time now) {
  if (now_ns < asked_ns_ + kAskEveryNs) return;
  asked_ns_ = now_ns;
  for (const Stream& stream : list.streams()) {
    const bool member = KnowsMembers(list.node()) ? !stream.not_member() : !stream.provisional();
    if (stream.state() != "up" || !member || !stream.drain().empty() || stream.draining_there()) {
      continue;
    }
    AdapterApi(transport_)
        .AskForStatus(stream.node(), now + kPatience,
                      [shared = shared_, node = stream.node(), now_ns](const CallResult& result) {
                        Shared::Received received;
                        if (result.status != CallStatus::kOk ||
                            result.response.size() > kReportBytesMax ||
                            !received.report.ParseFromArray(
                                result.response.data(), static_cast<int>(result.response.size())) ||
                            received.report.node() != node) {
                          return;
                        }
                        CleanReport(&received.report);
                        received.time_ns = now_ns;
                        MutexLock lock(&shared->mu);
                        shared->reports[node] = std::move(received);
                      });
  }
}

NodeReports ReportExchange::Reports(int64_t now_ns) const {
  NodeReports reports;
  MutexLock lock(&shared_->mu);
  for (auto it = shared_->reports.begin(); it != shared_->reports.end();) {
    const auto each = it++;
    const int64_t age_ns = now_ns - each->second.time_ns;
    if (age_ns > kReportAgeMaxNs) {
      shared_->reports.erase(each);
    } else {
      reports.emplace(each->first, each->second.report).first->second.set_age_ms(age_ns / kMs);
    }
  }
  return reports;
}

void ReportExchange::Update(int64_t now_ns, absl::Time now, StreamList* list) {
  NodeReport own;
  {
    MutexLock lock(&mu_);
    *list->mutable_node()->mutable_application() = application_;
    own = ReportOf(*list);
    own.MergeFrom(addresses_);
  }
  NodeReports reports = Reports(now_ns);
  reports[own.node()] = own;
  *list->mutable_cluster() = ClusterOf(*list, reports, now);
  if (const Member* const judged = FindMember(list->cluster(), own.node())) {
    list->mutable_node()->set_leads(judged->report().leads());
  }
  AdapterApi(transport_).ShareStatus(own.SerializeAsString());
  Ask(*list, now_ns, now);
}

}  // namespace hawser::admin
