#include "bench/support/tls_files.h"

#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "bench/support/certificate_authority.h"
#include "bench/support/workload.h"

namespace hawser::bench {
namespace {

// Longer than any run, and than the difference between the clocks of two machines.
constexpr long kValidSeconds = 365L * 24 * 3600;

absl::StatusOr<std::string> MakeFile(const std::string& content) {
  const int fd = memfd_create("credentials", MFD_CLOEXEC);
  // The transport warns of a key that everybody may read.
  if (fd < 0 || fchmod(fd, S_IRUSR | S_IWUSR) != 0 ||
      write(fd, content.data(), content.size()) != static_cast<ssize_t>(content.size())) {
    return absl::ErrnoToStatus(errno, "cannot create a file in memory");
  }
  return absl::StrCat("/proc/self/fd/", fd);
}

}  // namespace

std::vector<Credentials> IssueCredentials(int followers) {
  const CertificateAuthority authority("bench ca", kValidSeconds);
  std::vector<Credentials> all;
  for (int i = 0; i <= followers; ++i) {
    const uint64_t node = i == 0 ? kLeaderNode : FollowerNode(i - 1);
    CertificateRequest request;
    request.uris = {absl::StrCat("hawser://", kClusterId, "/", node)};
    request.dns = {kMemberHostName};
    request.valid_from_s = -kValidSeconds;
    request.valid_to_s = kValidSeconds;
    const IssuedCertificate issued = authority.Issue(request);
    all.emplace_back();
    all.back().set_certificate(issued.certificate);
    all.back().set_key(issued.key);
    all.back().set_ca(issued.ca);
  }
  return all;
}

absl::StatusOr<TlsFiles> MakeTlsFiles(const Credentials& credentials) {
  absl::StatusOr<std::string> certificate = MakeFile(credentials.certificate());
  if (!certificate.ok()) return certificate.status();
  absl::StatusOr<std::string> key = MakeFile(credentials.key());
  if (!key.ok()) return key.status();
  absl::StatusOr<std::string> ca = MakeFile(credentials.ca());
  if (!ca.ok()) return ca.status();
  return TlsFiles{*std::move(certificate), *std::move(key), *std::move(ca)};
}

}  // namespace hawser::bench
