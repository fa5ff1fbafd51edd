#include "admin/server/report_exchange.h"

#include <cmath>
#include <set>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "admin/diagnosis/members.h"
#include "base/clock.h"
#include "transport/internal/adapter_api.h"
#include "transport/wire/clean_text.h"

namespace hawser::admin {
namespace {

constexpr int64_t kSecondNs = 1000 * kMs;
constexpr int64_t kAskEveryNs = 2 * kSecondNs;
constexpr int64_t kWantedNs = 30 * kSecondNs;
constexpr size_t kWantedGroupsMax = 16;
constexpr absl::Duration kPatience = absl::Seconds(2);
constexpr size_t kStatusBytesMax = 4096;
constexpr int kFiguresMax = 32;

bool IsFigureName(absl::string_view name) {
  return !name.empty() &&
         name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_") == absl::string_view::npos;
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
    const auto keep = [shared = shared_, node = stream.node(), now_ns](const CallResult& result) {
      NodeReport report;
      if (result.status != CallStatus::kOk || result.response.size() > kReportBytesMax ||
          !report.ParseFromArray(result.response.data(),
                                 static_cast<int>(result.response.size())) ||
          report.node() != node) {
        return;
      }
      MutexLock lock(&shared->mu);
      shared->arrived[node] = {std::move(report), now_ns / kMs};
    };
    AdapterApi(transport_).AskForStatus(stream.node(), now + kPatience, keep);
  }
}

void ReportExchange::Want(GroupId group, int64_t now_ns) {
  MutexLock lock(&mu_);
  wanted_ns_[group] = now_ns;
  if (wanted_ns_.size() <= kWantedGroupsMax) return;
  const auto is_older = [](const auto& a, const auto& b) { return a.second < b.second; };
  wanted_ns_.erase(absl::c_min_element(wanted_ns_, is_older));
}

NodeReport ReportExchange::OwnReport(int64_t now_ns, StreamList* list) {
  MutexLock lock(&mu_);
  *list->mutable_node()->mutable_application() = application_;
  NodeReport own = ReportOf(*list);
  own.MergeFrom(addresses_);
  for (const auto& [group, wanted_ns] : wanted_ns_) {
    if (now_ns - wanted_ns < kWantedNs) own.add_wanted_groups(group);
  }
  return own;
}

void ReportExchange::AddViews(const NodeReports& others, NodeReport* own) const {
  std::set<GroupId> wanted;
  for (const auto& [node, report] : others) {
    for (const GroupId group : report.wanted_groups()) {
      if (node != own->node() && wanted.size() < 2 * kWantedGroupsMax) wanted.insert(group);
    }
  }
  for (const GroupId group : wanted) {
    std::optional<GroupView> view = view_of_(group);
    if (!view.has_value()) return;
    *own->add_views() = *std::move(view);
  }
}

void ReportExchange::Update(int64_t now_ns, absl::Time now, StreamList* list) {
  Shared::Arrived arrived;
  {
    MutexLock lock(&shared_->mu);
    arrived.swap(shared_->arrived);
  }
  for (auto& [node, each] : arrived) reports_.Add(std::move(each.first), each.second);
  NodeReports reports = reports_.Current(cluster_, now_ns / kMs);
  NodeReport own = OwnReport(now_ns, list);
  AddViews(reports, &own);
  reports[own.node()] = own;
  *list->mutable_cluster() = cluster_ = ClusterOf(*list, reports, now);
  if (const Member* const judged = FindMember(cluster_, own.node())) {
    list->mutable_node()->set_leads(judged->report().leads());
  }
  AdapterApi(transport_).ShareStatus(SharedReport(own.node(), reports).SerializeAsString());
  Ask(*list, now_ns, now);
}

}  // namespace hawser::admin
