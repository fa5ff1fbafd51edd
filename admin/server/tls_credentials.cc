#include "admin/server/tls_credentials.h"

#include <grpc/grpc.h>
#include <grpc/grpc_security.h>

#include <string>
#include <type_traits>

#include "base/check.h"

namespace hawser {
namespace {

// Owns credentials of gRPC's C interface. In later versions of gRPC, the base class does that.
template <typename Base, bool = std::is_abstract_v<Base>>
class OwningCredentials : public Base {
 public:
  explicit OwningCredentials(grpc_server_credentials* credentials) : Base(credentials) {}
};

template <typename Base>
class OwningCredentials<Base, true> : public Base {
 public:
  explicit OwningCredentials(grpc_server_credentials* credentials) : credentials_(credentials) {}
  ~OwningCredentials() override { grpc_server_credentials_release(credentials_); }

 private:
  int AddPortToServer(const std::string& address, grpc_server* server) override {
    return grpc_server_add_http2_port(server, address.c_str(), credentials_);
  }

  grpc_server_credentials* const credentials_;
};

// Server credentials that read the certificates again at each handshake. gRPC's C++ credentials
// cannot replace the CA, so this class uses gRPC's C interface.
class ReloadingServerCredentials : public OwningCredentials<grpc::ServerCredentials> {
 public:
  explicit ReloadingServerCredentials(const CertificateFiles* files)
      : OwningCredentials(CreateWithFetcher(this)), files_(files) {}

  void SetAuthMetadataProcessor(const std::shared_ptr<grpc::AuthMetadataProcessor>&) override {
    // Callers are authenticated by connection, not by call.
    HAWSER_CHECK(false);
  }

 private:
  static grpc_server_credentials* CreateWithFetcher(ReloadingServerCredentials* self) {
    grpc_ssl_server_credentials_options* options =
        grpc_ssl_server_credentials_create_options_using_config_fetcher(
            GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY, &Fetch, self);
    // Takes ownership of the options.
    grpc_server_credentials* credentials = grpc_ssl_server_credentials_create_with_options(options);
    HAWSER_CHECK(credentials != nullptr);
    return credentials;
  }

  // Called by gRPC before each handshake. Calls do not overlap.
  static grpc_ssl_certificate_config_reload_status Fetch(
      void* argument, grpc_ssl_server_certificate_config** config) {
    auto* self = static_cast<ReloadingServerCredentials*>(argument);
    const std::shared_ptr<const CertificateBundle> bundle = self->files_->current();
    if (self->fetched_ == bundle) return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_UNCHANGED;
    const grpc_ssl_pem_key_cert_pair pair = {bundle->set.key.c_str(),
                                             bundle->set.certificate.c_str()};
    *config = grpc_ssl_server_certificate_config_create(bundle->set.ca.c_str(), &pair, 1);
    self->fetched_ = bundle;
    return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_NEW;
  }

  const CertificateFiles* const files_;
  std::shared_ptr<const CertificateBundle> fetched_;
};

}  // namespace

std::shared_ptr<grpc::ServerCredentials> MakeServerCredentials(const CertificateFiles* files) {
  return std::make_shared<ReloadingServerCredentials>(files);
}

}  // namespace hawser
