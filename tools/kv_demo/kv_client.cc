#include "tools/kv_demo/kv_client.h"

#include <cstdint>
#include <memory>
#include <optional>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "absl/time/clock.h"
#include "tools/kv_demo/exchange.h"
#include "tools/kv_demo/put_id.h"

namespace hawser::kv {
namespace {

// The pause before a request is retried, and between two questions for the role of a server.
constexpr absl::Duration kPause = absl::Milliseconds(10);
// How long the client waits for a server although it could turn to another one.
constexpr absl::Duration kGrace = absl::Milliseconds(200);
constexpr absl::Duration kResponsePatience = absl::Seconds(2);

// Asks all servers for their roles, in parallel and repeatedly, so that a server that hangs does
// not hide the leader. There is one for each attempt of a request. Not thread-safe.
class Survey {
 public:
  struct Server {
    std::string address;
    std::unique_ptr<Exchange> question;
    bool asked = false;  // A question has ended.
    bool responds = false;
    bool leads = false;
    uint64_t term = 0;
    uint64_t applied = 0;  // The index of the last entry that it has applied.
  };

  // Ignores the leaders of terms before `term_min`, which were replaced.
  Survey(const std::vector<std::string>& addresses, uint64_t term_min) : term_min_(term_min) {
    for (const std::string& address : addresses) servers_.push_back({address, nullptr});
  }

  // Waits for the leader. Without one, returns another server, which depends on `turn`: it can
  // forward a put to a leader that this client does not reach.
  const Server& Choose(size_t turn);
  // Waits at most kPause for a response to the questions or to `request`, which can be null.
  void Await(Exchange* request);
  // Returns the server that has claimed to lead the latest term, or nullptr.
  const Server* Leader() const;

 private:
  static void TakeResponse(Server* server);

  const uint64_t term_min_;
  std::vector<Server> servers_;
  absl::Time next_questions_ = absl::InfinitePast();
};

const Survey::Server& Survey::Choose(size_t turn) {
  const absl::Time grace_end = absl::Now() + kGrace;
  while (Leader() == nullptr) {
    const bool complete = absl::c_all_of(servers_, [](const Server& each) { return each.asked; });
    if (complete || absl::Now() >= grace_end) {
      for (size_t i = 0; i < servers_.size(); ++i) {
        const Server& server = servers_[(turn + i) % servers_.size()];
        if (server.responds) return server;
      }
    }
    if (complete) return servers_[turn % servers_.size()];
    Await(nullptr);
  }
  return *Leader();
}

void Survey::Await(Exchange* request) {
  const bool asks = absl::Now() >= next_questions_;
  if (asks) next_questions_ = absl::Now() + kPause;
  std::vector<Exchange*> exchanges;
  if (request != nullptr) exchanges.push_back(request);
  for (Server& server : servers_) {
    if (asks && server.question == nullptr) {
      server.question = std::make_unique<Exchange>(server.address, "status", kResponsePatience);
    }
    if (server.question != nullptr) exchanges.push_back(server.question.get());
  }
  Exchange::Await(exchanges, next_questions_);
  for (Server& server : servers_) {
    if (server.question != nullptr && server.question->ended()) TakeResponse(&server);
  }
}

// A status begins with "server 1: leader, term 2, leader 1, applied up to 7, ".
void Survey::TakeResponse(Server* server) {
  const std::string status = server->question->response().value_or("");
  std::vector<absl::string_view> fields = absl::StrSplit(status, absl::MaxSplits(", ", 4));
  server->question.reset();
  server->asked = true;
  server->responds = fields.size() >= 3 && absl::ConsumePrefix(&fields[1], "term ") &&
                     absl::SimpleAtoi(fields[1], &server->term);
  server->leads = server->responds && absl::EndsWith(fields[0], ": leader");
  const bool has_index = fields.size() == 5 && absl::ConsumePrefix(&fields[3], "applied up to ") &&
                         absl::SimpleAtoi(fields[3], &server->applied);
  if (!has_index) server->applied = 0;
}

const Survey::Server* Survey::Leader() const {
  const Server* leader = nullptr;
  for (const Server& server : servers_) {
    if (!server.leads || server.term < term_min_) continue;
    if (leader == nullptr || server.term > leader->term) leader = &server;
  }
  return leader;
}

// How a request to one server has ended.
struct Outcome {
  bool ends_request() const {
    return responded && text != "unavailable" && !absl::StartsWith(text, "failed ");
  }

  std::string text;  // The response, or why there is none.
  bool responded = false;
  bool sent = false;
};

// Sends `line` to `address`. Gives up when another server leads a term after `term`.
Outcome AskInTerm(const std::string& address, absl::string_view line, uint64_t term,
                  Survey* survey) {
  Exchange request(address, line, kResponsePatience);
  // A transfer changes the leader itself.
  const absl::Time grace_end =
      absl::StartsWith(line, "transfer") ? absl::InfiniteFuture() : absl::Now() + kGrace;
  while (!request.ended() && absl::Now() < grace_end) Exchange::Await({&request}, grace_end);
  while (!request.ended()) {
    const Survey::Server* const leader = survey->Leader();
    if (leader != nullptr && leader->term > term && leader->address != address) {
      return {absl::StrCat(address, ": the leader has changed"), false, request.sent()};
    }
    survey->Await(&request);
  }
  const absl::StatusOr<std::string>& response = request.response();
  if (response.ok()) return {*response, true, true};
  return {std::string(response.status().message()), false, request.sent()};
}

// Sends `line` to `server`, and follows at most `hops` redirections.
Outcome AskAndFollow(const Survey::Server& server, absl::string_view line, size_t hops,
                     Survey* survey) {
  const uint64_t term = server.term;
  Outcome outcome = AskInTerm(server.address, line, term, survey);
  for (size_t hop = 0; outcome.responded; ++hop) {
    absl::string_view to = outcome.text;
    if (!absl::ConsumePrefix(&to, "redirect ")) break;
    outcome.responded = hop < hops;
    if (outcome.responded) outcome = AskInTerm(std::string(to), line, term, survey);
  }
  return outcome;
}

// Makes the attempts of one put, so that at most one of them is applied.
class PutAttempts {
 public:
  // `pair` is "KEY VALUE".
  explicit PutAttempts(absl::string_view pair) : pair_(pair) {}

  // Sends the put to `server`. Returns an error if it must not be repeated.
  absl::StatusOr<Outcome> Next(const Survey::Server& server, Survey* survey) {
    const uint64_t term = server.term;
    if (failure_.empty()) {
      line_ = absl::StrCat("once ", id_, " ", term, " ", server.applied, " ", pair_);
    }
    Outcome outcome = AskInTerm(server.address, line_, term, survey);
    const bool unchecked = outcome.text == "unchecked";
    if (unchecked && failure_.empty()) {
      outcome = AskInTerm(server.address, absl::StrCat("put ", pair_), term, survey);
    }
    if (outcome.sent && !outcome.ends_request() && outcome.text != "unavailable") {
      failure_ = outcome.text;
    }
    if (!unchecked || failure_.empty()) return outcome;
    return absl::UnknownError(absl::StrCat("the put may have been applied: ", failure_));
  }

 private:
  const std::string pair_;
  const std::string id_ = NewPutId();
  std::string line_;
  std::string failure_;  // Empty until an attempt has failed that may have been executed.
};

}  // namespace

absl::StatusOr<std::string> AskServer(const std::string& address, absl::string_view line,
                                      absl::Duration patience) {
  Exchange request(address, line, patience);
  while (!request.ended()) Exchange::Await({&request}, absl::InfiniteFuture());
  return request.response();
}

absl::StatusOr<std::string> AskLeader(const std::vector<std::string>& addresses,
                                      absl::string_view line, absl::Duration patience) {
  const absl::Time deadline = absl::Now() + patience;
  std::optional<PutAttempts> put;
  if (absl::string_view pair = line;
      absl::ConsumePrefix(&pair, "put ") && absl::StrContains(pair, ' ')) {
    put.emplace(pair);
  }
  std::string last = "no time to send a request";
  uint64_t leader_term = 0;
  for (size_t turn = 0; absl::Now() < deadline; ++turn) {
    Survey survey(addresses, leader_term);
    const Survey::Server& server = survey.Choose(turn);
    const absl::StatusOr<Outcome> outcome =
        put.has_value() ? put->Next(server, &survey)
                        : AskAndFollow(server, line, addresses.size(), &survey);
    if (!outcome.ok()) return outcome.status();
    if (outcome->ends_request()) return outcome->text;
    last = outcome->text;
    if (const Survey::Server* const leader = survey.Leader()) leader_term = leader->term;
    absl::SleepFor(kPause);
  }
  return absl::DeadlineExceededError(last);
}

}  // namespace hawser::kv
