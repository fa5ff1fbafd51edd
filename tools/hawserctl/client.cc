#include "tools/hawserctl/client.h"

#include <google/protobuf/stubs/common.h>
#include <grpcpp/security/tls_certificate_provider.h>
#include <grpcpp/security/tls_certificate_verifier.h>
#include <grpcpp/security/tls_credentials_options.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <functional>
#include <iterator>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "admin/diagnosis/remote_text.h"
#include "base/clean_text.h"
#include "base/json_text.h"
#include "base/read_file.h"
#include "tools/hawserctl/address.h"
#include "transport/link/security/certificates.h"

namespace hawser::ctl {
namespace {

namespace tls = grpc::experimental;

constexpr char kOnlyFirst[] = "; this command asks only the first server, so try --address=";

// Checks that the server's certificate has a given name, so that no other server gets the token.
class NameVerifier : public tls::ExternalCertificateVerifier {
 public:
  explicit NameVerifier(std::string name) : name_(std::move(name)) {}

  bool Verify(tls::TlsCustomVerificationCheckRequest* request,
              std::function<void(grpc::Status)> /*callback*/, grpc::Status* status) override {
    std::vector<grpc::string_ref> names = request->uri_names();
    for (const grpc::string_ref& name : request->dns_names()) names.push_back(name);
    const bool found = std::any_of(names.begin(), names.end(), [this](const auto& name) {
      return IsNameOf(name_, {name.data(), name.size()});
    });
    *status = found ? grpc::Status::OK
                    : grpc::Status(grpc::StatusCode::UNAUTHENTICATED,
                                   absl::StrCat("the server's certificate is not for ", name_));
    return true;
  }
  void Cancel(tls::TlsCustomVerificationCheckRequest* /*request*/) override {}

 private:
  const std::string name_;
};

// Returns the credentials of `flags`. Sets `certificate_problem` if a node would refuse the files.
// That is no error yet, because gRPC reads more formats, and the server can trust further CAs.
absl::StatusOr<std::shared_ptr<grpc::ChannelCredentials>> Credentials(
    const ToolFlags& flags, std::string* certificate_problem) {
  const std::string* const needed[] = {&flags.tls_ca_file, &flags.tls_certificate_file,
                                       &flags.tls_key_file, &flags.tls_server_name};
  const auto given =
      std::count_if(std::begin(needed), std::end(needed), [](auto* s) { return !s->empty(); });
  if (given == 0) return grpc::InsecureChannelCredentials();
  if (given != 4) {
    return absl::InvalidArgumentError(
        "TLS needs --tls_ca_file, --tls_certificate_file, --tls_key_file and --tls_server_name");
  }
  std::string pem[3];
  for (int i = 0; i < 3; ++i) {
    absl::StatusOr<std::string> text = ReadWholeFile(*needed[i]);
    if (!text.ok()) return text.status();
    // gRPC would abort.
    if (TextIn(*text).empty()) {
      return absl::InvalidArgumentError(absl::StrCat(*needed[i], " is empty"));
    }
    pem[i] = *std::move(text);
  }
  const absl::Status checked = CheckClientCertificate({pem[1], pem[2], pem[0]});
  *certificate_problem = std::string(checked.message());
  tls::TlsChannelCredentialsOptions options;
  options.set_certificate_provider(std::make_shared<tls::StaticDataCertificateProvider>(
      pem[0], std::vector<tls::IdentityKeyCertPair>{{pem[2], pem[1]}}));
  options.watch_root_certs();
  options.watch_identity_key_cert_pairs();
  options.set_verify_server_certs(true);
  options.set_check_call_host(false);
  options.set_certificate_verifier(
      tls::ExternalCertificateVerifier::Create<NameVerifier>(flags.tls_server_name));
  return tls::TlsCredentials(options);
}

// Returns the name that the certificate of `node` has if `name` is that of another node.
std::string ServerNameOf(const std::string& name, uint64_t node) {
  const size_t slash = name.rfind('/');
  return slash == std::string::npos ? name : absl::StrCat(name.substr(0, slash + 1), node);
}

absl::StatusOr<std::string> ReadToken(const std::string& path) {
  const absl::StatusOr<std::string> text = ReadWholeFile(path);
  if (!text.ok()) return text.status();
  const absl::string_view token = TextIn(*text);
  if (token.empty()) return absl::InvalidArgumentError(absl::StrCat(path, " is empty"));
  if (!absl::c_all_of(token, absl::ascii_isgraph)) {
    return absl::InvalidArgumentError(absl::StrCat(
        path, ": the token contains white space or characters that are not printable"));
  }
  return std::string(token);
}

}  // namespace

absl::StatusOr<std::unique_ptr<Client>> Client::Create(const ToolFlags& flags) {
  // Only some commands use more than one server.
  const std::pair<std::string, std::string> addresses =
      absl::StrSplit(flags.address, absl::MaxSplits(',', 1));
  absl::StatusOr<std::unique_ptr<Client>> client = CreateAt(flags, addresses.first, /*node=*/0);
  if (client.ok()) (*client)->other_addresses_ = addresses.second;
  return client;
}

absl::StatusOr<std::unique_ptr<Client>> Client::CreateAt(const ToolFlags& flags,
                                                         const std::string& address,
                                                         uint64_t node) {
  std::unique_ptr<Client> client(new Client(flags));
  client->flags_.address = address;
  if (node != 0) client->flags_.tls_server_name = ServerNameOf(flags.tls_server_name, node);
  const std::vector<absl::string_view> given = absl::StrSplit(flags.address, ',');
  const bool is_trusted = !flags.tls_ca_file.empty() || absl::c_linear_search(given, address);
  client->withholds_token_ = !flags.token_file.empty() && !is_trusted;
  if (!flags.token_file.empty() && is_trusted) {
    absl::StatusOr<std::string> token = ReadToken(flags.token_file);
    if (!token.ok()) return token.status();
    client->token_ = *std::move(token);
  }
  absl::StatusOr<std::shared_ptr<grpc::ChannelCredentials>> credentials =
      Credentials(client->flags_, &client->certificate_problem_);
  if (!credentials.ok()) return credentials.status();
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  arguments.SetInt(GRPC_ARG_SERVICE_CONFIG_DISABLE_RESOLUTION, 1);
  arguments.SetMaxReceiveMessageSize(64 * 1024 * 1024);
  client->stub_ = admin::Admin::NewStub(
      grpc::CreateCustomChannel(client->flags_.address, *credentials, arguments));
  return client;
}

std::unique_ptr<grpc::ClientContext> Client::EndlessContext() const {
  auto context = std::make_unique<grpc::ClientContext>();
  if (!token_.empty()) context->AddMetadata("authorization", absl::StrCat("Bearer ", token_));
  return context;
}

std::unique_ptr<grpc::ClientContext> Client::Context() const {
  std::unique_ptr<grpc::ClientContext> context = EndlessContext();
  context->set_deadline(
      std::chrono::system_clock::now() +
      std::chrono::milliseconds(static_cast<int64_t>(flags_.timeout_seconds * 1000)));
  return context;
}

bool Client::WasTokenWithheld(const grpc::Status& status) const {
  return withholds_token_ && status.error_code() == grpc::StatusCode::UNAUTHENTICATED;
}

std::string Client::Cause(const grpc::Status& status) const {
  if (WasTokenWithheld(status)) {
    return absl::StrCat("it needs the token, which only the servers in --address get without TLS; ",
                        "if ", flags_.address, " is your server, add it to --address");
  }
  const bool needs_token = status.error_code() == grpc::StatusCode::UNAUTHENTICATED ||
                           absl::StrContains(status.error_message(), "neither this token");
  const std::string cause =
      needs_token && token_.empty()
          ? absl::StrCat(status.error_message(), "; set --token_file")
          : CauseOf(status, !flags_.tls_ca_file.empty(), certificate_problem_);
  return CleanText(cause, cause.size());
}

int Client::Report(const grpc::Status& status) const {
  switch (status.error_code()) {
    case grpc::StatusCode::OK:
      return kExitOk;
    case grpc::StatusCode::UNAVAILABLE:
    case grpc::StatusCode::DEADLINE_EXCEEDED:
      return Complain(
          kExitUnreachable,
          absl::StrCat("no response from an admin server at ", flags_.address, ": ", Cause(status),
                       other_addresses_.empty() ? "" : kOnlyFirst, other_addresses_));
    case grpc::StatusCode::UNAUTHENTICATED:
    case grpc::StatusCode::PERMISSION_DENIED:
      return Complain(kExitForbidden, Cause(status));
    case grpc::StatusCode::UNIMPLEMENTED:
      return Complain(
          kExitFailed,
          absl::StrCat(flags_.address, " is not an admin server, or its version is too old"));
    default:
      return Complain(kExitFailed,
                      CleanText(status.error_message(), status.error_message().size()));
  }
}

int PrintJson(const google::protobuf::Message& message, bool compact) {
  const absl::StatusOr<std::string> json = JsonText(message, compact);
  if (!json.ok()) return Complain(kExitFailed, json.status().message());
  std::fputs(json->c_str(), stdout);
  std::fflush(stdout);
  return kExitOk;
}

std::string PeerServerAt(const std::string& address, const std::string& known) {
  const std::string peer = admin::HostPortOf(address);
  const std::string server =
      absl::StrCat(peer.substr(0, peer.rfind(':')), ":", known.substr(known.rfind(':') + 1));
  return admin::IsHostPort(server) ? server : "";
}

int LookUpNode(const ToolFlags& flags, const std::string& argument, admin::StreamList* list,
               uint64_t* node) {
  if (const int error = Call(flags, &Stub::ListStreams, {}, list); error != 0) return error;
  return FindNode(KnownNodes(*list), argument, node);
}

int FindNode(const KnownNodes& known, const std::string& argument, uint64_t* node) {
  const absl::StatusOr<uint64_t> found = known.Find(argument);
  if (!found.ok()) return Complain(kExitUsage, found.status().message());
  *node = *found;
  return kExitOk;
}

}  // namespace hawser::ctl
