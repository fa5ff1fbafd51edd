#include "admin/pages/statistics_card.h"

#include <cstdint>
#include <initializer_list>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "admin/diagnosis/members.h"
#include "admin/diagnosis/wording.h"
#include "admin/pages/html.h"
#include "base/units_text.h"

namespace hawser::admin {
namespace {

std::string Table(absl::string_view id, absl::string_view title,
                  std::initializer_list<absl::string_view> columns, absl::string_view rows) {
  std::string html = absl::StrCat("<table id=", id, "><tr><th>", title);
  for (const absl::string_view column : columns) {
    absl::StrAppend(&html, "<th class=number>", column);
  }
  return absl::StrCat(html, "</tr>\n", rows, "</table>");
}

// A row that `is_part` belongs to the sum above it.
std::string Row(absl::string_view name, std::initializer_list<std::string> values,
                bool is_part = false) {
  std::string html = absl::StrCat("<tr data-key=\"", EscapeHtml(name), "\"",
                                  is_part ? " class=part" : "", "><td>", EscapeHtml(name), "</td>");
  for (const std::string& value : values) {
    absl::StrAppend(&html, "<td class=number>", EscapeHtml(value), "</td>");
  }
  return html + "</tr>\n";
}

std::string TallyRow(absl::string_view name, const Tally& tally, bool is_part = false) {
  return Row(name, {absl::StrCat(tally.messages()), BytesText(tally.bytes())}, is_part);
}

std::string LedgerTable(const Stream& stream) {
  const Ledger& ledger = stream.ledger();
  std::string rows = absl::StrCat(
      TallyRow("Accepted", ledger.accepted()), TallyRow("Queued", ledger.queued()),
      TallyRow("In flight", ledger.in_flight()), TallyRow("Acknowledged", ledger.acknowledged()),
      TallyRow("Superseded", ledger.superseded()), TallyRow("Lost", ledger.lost_total()));
  for (const ReasonTally& lost : ledger.lost()) rows += TallyRow(lost.reason(), lost.tally(), true);
  for (const ReasonCount& refused : stream.refused()) {
    rows +=
        Row(absl::StrCat("Refused: ", refused.reason()), {absl::StrCat(refused.count()), kNoValue});
  }
  return Table("ledger", "Ledger", {"Messages", "Payload"}, rows);
}

std::string CodecTable(const Stream& stream) {
  const auto row = [&](absl::string_view name, std::string (*text)(const Traffic&)) {
    return Row(name, {text(stream.sent()), text(stream.received())});
  };
  const std::string rows = absl::StrCat(
      row("Messages", [](const Traffic& each) { return absl::StrCat(each.messages()); }),
      row("Appends", [](const Traffic& each) { return absl::StrCat(AppendsOf(each).messages()); }),
      row("Appends predicted",
          [](const Traffic& each) {
            return ShareText(AppendsOf(each).predicted(), AppendsOf(each).messages());
          }),
      row("Encoded", [](const Traffic& each) { return BytesText(each.encoded_bytes()); }),
      row("As protobuf, estimated",
          [](const Traffic& each) { return BytesText(each.raftpb_bytes()); }),
      row("On the wire", [](const Traffic& each) { return BytesText(each.frame_bytes()); }));
  return Table("codec", "Codec", {"Sent", "Received"}, rows);
}

// Returns "" if nothing was measured.
std::string TimesRow(absl::string_view name, const Durations& times) {
  if (times.count() == 0) return "";
  return Row(name, {DurationText(times.p50_us()), DurationText(times.p99_us()),
                    DurationText(times.max_us())});
}

std::string TimesTable(const Stream& stream) {
  std::string rows;
  for (const Link& link : stream.links()) {
    const char* const name = link.kind() == LINK_RDMA ? "RDMA" : "gRPC";
    absl::StrAppend(&rows, TimesRow(absl::StrCat("Ping on ", name), link.rtt()),
                    TimesRow(absl::StrCat("Append on ", name), link.append_times()));
  }
  rows += TimesRow("Response of Raft", stream.response_times());
  if (rows.empty()) rows = Row("Ping", {kNoValue, kNoValue, kNoValue});
  return Table("times", "Round trips", {"Median", "p99", "Longest"}, rows);
}

}  // namespace

std::string StatisticsCard(const Stream& stream) {
  return absl::StrCat(
      "<section class=card data-key=statistics><h2>Statistics of the stream to node ",
      EscapeHtml(NameOf(stream)),
      " <span class=quiet>since the peer was added</span></h2><div class=tables>",
      LedgerTable(stream), CodecTable(stream), TimesTable(stream), "</div></section>\n");
}

}  // namespace hawser::admin
