#ifndef HAWSER_TRANSPORT_LINK_SECURITY_IDENTITY_H_
#define HAWSER_TRANSPORT_LINK_SECURITY_IDENTITY_H_

// Determines which node a certificate identifies. No I/O.

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "transport/options.h"
#include "transport/types.h"

struct x509_st;

namespace hawser {

// A certificate, followed by those of its issuers.
using CertificateChain = std::vector<std::shared_ptr<x509_st>>;

// The names in a certificate that can identify a node: the URIs and DNS names among its subject
// alternative names.
struct CertificateNames {
  std::vector<std::string> uris;
  std::vector<std::string> dns;
};

// Where the bytes of a link can change without being noticed.
enum class Exposure : uint8_t {
  kNone,      // TLS or the RDMA card protects them.
  kLoopback,  // The connection ends on this machine, where a proxy can pass it on.
  kNetwork,   // Only TCP's checksum protects them, or a layer of the application.
};

// What a link knows about the identity of its peer.
struct LinkIdentity {
  Exposure exposure = Exposure::kNone;
  // True if the application has admitted the peer, by providing the connection.
  bool admitted_by_application = false;
  // True if the peer must prove its identity. If false, the fields below have no meaning.
  bool required = false;
  // The node that the peer has proven to be, or 0 if it has proven none.
  NodeId node = 0;
  // Why `node` is 0.
  std::string text;
  // When the peer's certificate expires, and how long it was still valid when the link was made.
  absl::Time certificate_expires = absl::InfiniteFuture();
  absl::Duration certificate_valid = absl::InfiniteDuration();
  // The peer's certificates, and the CertificateBundle::version that has last verified them.
  CertificateChain chain;
  uint64_t verified_version = 0;
};

// Returns OK if the peer of a link with `identity` may act as `node`, else Unauthenticated with the
// reason.
absl::Status CheckIdentity(const LinkIdentity& identity, NodeId node);

// Returns "hawser://<cluster>/<node>", the URI in the certificate of a node.
std::string IdentityUri(absl::string_view cluster_id, NodeId node);

// Returns the node that `names` identify, by URI or by the map Options::tls_identities. Returns
// Unauthenticated if `names` identify no node or several nodes of the cluster, or contain a URI of
// the cluster without a valid node id. URIs of other clusters are ignored.
absl::StatusOr<NodeId> NodeOf(const Options& options, const CertificateNames& names);

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_SECURITY_IDENTITY_H_
