#ifndef HAWSER_ADMIN_SERVER_TLS_CREDENTIALS_H_
#define HAWSER_ADMIN_SERVER_TLS_CREDENTIALS_H_

// Creates gRPC credentials from certificate files.

#include <grpcpp/security/server_credentials.h>

#include <memory>

#include "transport/link/security/certificate_files.h"

namespace hawser {

// Returns credentials for a server. Each new connection uses the newest certificates in `files`,
// and clients need a certificate that is valid under their CA. `files` and the credentials must
// outlive the server.
std::shared_ptr<grpc::ServerCredentials> MakeServerCredentials(const CertificateFiles* files);

}  // namespace hawser

#endif  // HAWSER_ADMIN_SERVER_TLS_CREDENTIALS_H_
