// A replicated key-value store on libraft and Hawser, and its client. See docs/tutorial.md.

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <vector>

#include "absl/flags/flag.h"
#include "absl/flags/reflection.h"
#include "absl/flags/usage.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "tools/flags/help.h"
#include "tools/flags/parse_flags.h"
#include "tools/kv_demo/kv_client.h"
#include "tools/kv_demo/kv_server.h"

ABSL_FLAG(std::string, servers, "",
          "comma-separated list of all servers, each as ID=RAFT_ADDRESS/CLIENT_ADDRESS; addresses "
          "are IP:port");
ABSL_FLAG(int, id, 0, "serve: the ID of this server");
ABSL_FLAG(std::string, directory, "", "serve: an existing directory for the log and snapshots");
ABSL_FLAG(unsigned, snapshot_entries, 1024, "serve: number of entries between two snapshots");
ABSL_FLAG(bool, bootstrap, false,
          "serve: create a new cluster if the directory is empty; pass it only at the first start");
ABSL_FLAG(bool, allow_any_client, false,
          "serve: allow a client address other than loopback, at which everybody can read and "
          "write all keys, without TLS");
ABSL_FLAG(bool, grpc_only, false, "serve: do not use RDMA");
ABSL_FLAG(bool, compression, false,
          "serve: compress the traffic to servers that have this flag, too");
ABSL_FLAG(std::string, fast_election, "off",
          "serve: replace a leader that has gone without an election timeout: off, on (safe behind "
          "proxies) or direct (a refused connection counts, too)");
ABSL_FLAG(uint32_t, peer_suspect_ms, hawser::Options().peer_suspect_ms,
          "serve: with --fast_election, the silence after which the leader counts as gone");
ABSL_FLAG(std::string, rdma_address, "",
          "serve: IP:port for RDMA connections; default: the RDMA device with the address of the "
          "server");
ABSL_FLAG(bool, allow_insecure_network, false,
          "serve: allow connections without TLS on addresses other than loopback");
ABSL_FLAG(std::string, tls_certificate_file, "", "serve: PEM file of the server's certificate");
ABSL_FLAG(std::string, tls_key_file, "", "serve: PEM file of the server's private key");
ABSL_FLAG(std::string, tls_ca_file, "", "serve: PEM file of the CA of all certificates");
ABSL_FLAG(std::string, admin_address, "", "serve: IP:port for hawserctl; default: none");
ABSL_FLAG(std::string, http_address, "",
          "serve: IP:port of the status page and of /metrics; needs --admin_address");
ABSL_FLAG(std::string, admin_token_file, "",
          "serve: file with the token that hawserctl needs to change streams");
ABSL_FLAG(double, patience_seconds, 10, "put, get: time limit for a response of the leader");

namespace hawser::kv {
namespace {

constexpr char kUsage[] =
    "A replicated key-value store on libraft and Hawser.\n\n"
    "    hawser-kv --servers=... --id=N --directory=DIR [--bootstrap] serve\n"
    "    hawser-kv --flagfile=FILE serve         reads flags from a file, one on each line\n"
    "    hawser-kv --servers=... put KEY VALUE\n"
    "    hawser-kv --servers=... get KEY\n"
    "    hawser-kv --servers=... transfer [ID]   makes another server the leader\n"
    "    hawser-kv --servers=... status          shows all servers and their streams";

// Returns `text`, which can come from a server, without the bytes that could control a terminal.
std::string Printable(absl::string_view text) {
  std::string printable(text);
  for (char& c : printable) {
    if (c != '\n' && !absl::ascii_isprint(static_cast<unsigned char>(c))) c = '?';
  }
  return printable;
}

int Fail(absl::string_view words) {
  std::fprintf(stderr, "kv: %s\n", Printable(words).c_str());
  return 1;
}

// Prints `line`, and returns the exit code.
int Print(const std::string& line) {
  const std::string text = line + "\n";
  const size_t written = std::fwrite(text.data(), 1, text.size(), stdout);
  if (written == text.size() && std::fflush(stdout) == 0) return 0;
  std::perror("kv: cannot write the output");
  return 1;
}

bool ParseServers(const std::string& text, std::map<raft_id, KvServerOptions::Member>* members) {
  for (absl::string_view server : absl::StrSplit(text, ',', absl::SkipEmpty())) {
    const std::vector<std::string> id_and_addresses = absl::StrSplit(server, '=');
    if (id_and_addresses.size() != 2) return false;
    const std::vector<std::string> addresses = absl::StrSplit(id_and_addresses[1], '/');
    uint64_t id = 0;
    if (addresses.size() != 2 || !absl::SimpleAtoi(id_and_addresses[0], &id) || id == 0) {
      return false;
    }
    (*members)[id] = {addresses[0], addresses[1]};
  }
  return !members->empty();
}

void SetNetwork(Options* options) {
  if (absl::GetFlag(FLAGS_grpc_only)) options->link_policy = LinkPolicy::kGrpc;
  if (absl::GetFlag(FLAGS_compression)) options->compression = Compression::kOn;
  options->rdma_listen_address = absl::GetFlag(FLAGS_rdma_address);
  // A user who restores the link of the emulated card is waiting for RDMA to return.
  if (std::getenv("HAWSER_CARD") != nullptr) {
    options->tuning.rdma_retry_ms_max = options->tuning.rdma_quarantine_ms = 2000;
  }
  options->allow_insecure_network = absl::GetFlag(FLAGS_allow_insecure_network);
  options->tls_certificate_file = absl::GetFlag(FLAGS_tls_certificate_file);
  options->tls_key_file = absl::GetFlag(FLAGS_tls_key_file);
  options->tls_ca_file = absl::GetFlag(FLAGS_tls_ca_file);
}

// Returns false if --fast_election has an unknown value.
bool SetElection(Options* options) {
  const std::string value = absl::GetFlag(FLAGS_fast_election);
  if (value == "on") options->fast_election = FastElection::kOn;
  if (value == "direct") options->fast_election = FastElection::kDirect;
  options->peer_suspect_ms = absl::GetFlag(FLAGS_peer_suspect_ms);
  return value == "off" || options->fast_election != FastElection::kOff;
}

void SetAdmin(admin::AdminOptions* options) {
  options->listen_address = absl::GetFlag(FLAGS_admin_address);
  options->http_address = absl::GetFlag(FLAGS_http_address);
  options->allow_insecure_network = absl::GetFlag(FLAGS_allow_insecure_network);
  options->tls_certificate_file = absl::GetFlag(FLAGS_tls_certificate_file);
  options->tls_key_file = absl::GetFlag(FLAGS_tls_key_file);
  options->tls_ca_file = absl::GetFlag(FLAGS_tls_ca_file);
  options->change_token_file = absl::GetFlag(FLAGS_admin_token_file);
}

int Serve(const std::map<raft_id, KvServerOptions::Member>& members) {
  KvServerOptions options;
  options.id = static_cast<raft_id>(absl::GetFlag(FLAGS_id));
  options.members = members;
  options.directory = absl::GetFlag(FLAGS_directory);
  options.io.transport.cluster_id = "kv-demo";
  options.bootstrap = absl::GetFlag(FLAGS_bootstrap);
  options.allow_any_client = absl::GetFlag(FLAGS_allow_any_client);
  options.snapshot_entries = absl::GetFlag(FLAGS_snapshot_entries);
  SetNetwork(&options.io.transport);
  SetAdmin(&options.admin);
  if (!SetElection(&options.io.transport)) return Fail("--fast_election must be off, on or direct");
  if (members.count(options.id) == 0) return Fail("--id is not in --servers");
  if (options.admin.listen_address.empty() && !options.admin.http_address.empty()) {
    return Fail("--http_address needs --admin_address");
  }
  KvServer server(options);
  const absl::Status status = server.Run();
  return status.ok() ? 0 : Fail(status.message());
}

// Prints a line for each server. Fails if no server responds.
int ShowStatus(const std::vector<std::string>& addresses) {
  bool responded = false;
  for (const std::string& address : addresses) {
    const absl::StatusOr<std::string> response = AskServer(address, "status", absl::Seconds(2));
    const std::string text = response.ok() ? *response : std::string(response.status().message());
    if (Print(Printable(text)) != 0) return 1;
    responded = responded || response.ok();
  }
  return responded ? 0 : Fail("no server responds");
}

// Sends a put, a get or a transfer. A request is one line, and spaces separate its words.
int Request(const std::vector<std::string>& addresses, const std::vector<std::string>& words) {
  const bool is_put = words[0] == "put";
  if (is_put && words.size() > 3) return Fail("put takes one value; enclose it in quotes");
  if (words[0] == "get" && words.size() > 2) return Fail("get takes one key");
  for (size_t i = 0; i < words.size(); ++i) {
    if (absl::StrContains(words[i], '\n')) return Fail("an argument must not have a line break");
    const bool is_value = is_put && i == 2;
    if (!is_value && absl::StrContains(words[i], ' ')) return Fail("only a value can have spaces");
  }
  const absl::StatusOr<std::string> response = AskLeader(
      addresses, absl::StrJoin(words, " "), absl::Seconds(absl::GetFlag(FLAGS_patience_seconds)));
  if (!response.ok()) return Fail(response.status().message());
  // "failed:" begins the response to a request that the server does not understand.
  if (absl::StartsWith(*response, "failed:")) return Fail(*response);
  return Print(absl::StartsWith(*response, "value ") ? *response : Printable(*response));
}

// True if `word` is a flag whose value is the next word.
bool AwaitsValue(absl::string_view word) {
  const size_t dashes = absl::StartsWith(word, "--") ? 2 : 1;
  const absl::CommandLineFlag* const flag = absl::FindCommandLineFlag(word.substr(dashes));
  return flag != nullptr && !flag->IsOfType<bool>();
}

// Sets the flags, and returns the command and its arguments. A key or a value is never a flag.
std::vector<std::string> ParseCommand(std::vector<std::string> words) {
  size_t command = 1;
  while (command < words.size() && absl::StartsWith(words[command], "-")) {
    command += AwaitsValue(words[command]) ? 2 : 1;
  }
  std::vector<std::string> request;
  if (command < words.size() && (words[command] == "put" || words[command] == "get")) {
    const auto first = words.begin() + static_cast<ptrdiff_t>(command);
    const auto end = first + std::min<ptrdiff_t>(*first == "put" ? 3 : 2, words.end() - first);
    request.assign(first, end);
    words.erase(first, end);
  }
  const std::vector<std::string> rest = ParseFlags(words, /*exit_code=*/1);
  request.insert(request.end(), rest.begin(), rest.end());
  return request;
}

int Main(const std::vector<std::string>& words) {
  std::map<raft_id, KvServerOptions::Member> members;
  if (!ParseServers(absl::GetFlag(FLAGS_servers), &members)) {
    return Fail("--servers is missing or invalid");
  }
  std::vector<std::string> addresses;
  for (const auto& [id, member] : members) addresses.push_back(member.client_address);
  if (words.empty()) return Fail("no command given; use serve, put, get, transfer or status");
  if (words[0] == "serve") return Serve(members);
  if (words[0] == "status") return ShowStatus(addresses);
  return Request(addresses, words);
}

}  // namespace
}  // namespace hawser::kv

int main(int argc, char** argv) {
  hawser::SetHelpAndVersion("hawser-kv", __FILE__);
  absl::SetProgramUsageMessage(hawser::kv::kUsage);
  return hawser::kv::Main(hawser::kv::ParseCommand({argv, argv + argc}));
}
