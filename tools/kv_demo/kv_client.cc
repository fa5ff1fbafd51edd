#include "tools/kv_demo/kv_client.h"

#include <cstdint>
#include <memory>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "absl/time/clock.h"
#include "tools/kv_demo/exchange.h"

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
  };

  explicit Survey(const std::vector<std::string>& addresses) {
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

// A status begins with "server 1: leader, term 2, ".
void Survey::TakeResponse(Server* server) {
  const std::string status = server->question->response().value_or("");
  std::vector<absl::string_view> fields = absl::StrSplit(status, absl::MaxSplits(", ", 2));
  server->question.reset();
  server->asked = true;
  server->responds = fields.size() == 3 && absl::ConsumePrefix(&fields[1], "term ") &&
                     absl::SimpleAtoi(fields[1], &server->term);
  server->leads = server->responds && absl::EndsWith(fields[0], ": leader");
}

const Survey::Server* Survey::Leader() const {
  const Server* leader = nullptr;
  for (const Server& server : servers_) {
    if (server.leads && (leader == nullptr || server.term > leader->term)) leader = &server;
  }
  return leader;
}

// Sends `line` to `address`. Gives up when another server leads a term after `term`.
absl::StatusOr<std::string> AskInTerm(const std::string& address, absl::string_view line,
                                      uint64_t term, Survey* survey) {
  // A transfer changes the leader itself.
  if (absl::StartsWith(line, "transfer")) return AskServer(address, line, kResponsePatience);
  Exchange request(address, line, kResponsePatience);
  const absl::Time grace_end = absl::Now() + kGrace;
  while (!request.ended() && absl::Now() < grace_end) Exchange::Await({&request}, grace_end);
  while (!request.ended()) {
    const Survey::Server* const leader = survey->Leader();
    if (leader != nullptr && leader->term > term && leader->address != address) {
      return absl::UnavailableError(absl::StrCat(address, ": the leader has changed"));
    }
    survey->Await(&request);
  }
  return request.response();
}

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
  std::string last = "no time to send a request";
  for (size_t turn = 0; absl::Now() < deadline; ++turn) {
    Survey survey(addresses);
    const Survey::Server& first = survey.Choose(turn);
    const uint64_t term = first.term;
    std::string address = first.address;
    for (size_t hop = 0; hop <= addresses.size(); ++hop) {
      const absl::StatusOr<std::string> response = AskInTerm(address, line, term, &survey);
      last = response.ok() ? *response : std::string(response.status().message());
      absl::string_view to = last;
      if (!response.ok() || last == "unavailable" || absl::StartsWith(last, "failed ")) break;
      if (!absl::ConsumePrefix(&to, "redirect ")) return *response;
      address = std::string(to);
    }
    absl::SleepFor(kPause);
  }
  return absl::DeadlineExceededError(last);
}

}  // namespace hawser::kv
