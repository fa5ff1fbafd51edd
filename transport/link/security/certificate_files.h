#ifndef HAWSER_TRANSPORT_LINK_SECURITY_CERTIFICATE_FILES_H_
#define HAWSER_TRANSPORT_LINK_SECURITY_CERTIFICATE_FILES_H_

// CertificateFiles reads and checks the certificate, key and CA files, and reads them again when
// they change.

#include <atomic>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <thread>

#include "absl/status/statusor.h"
#include "base/mutex.h"
#include "transport/link/security/certificates.h"
#include "transport/link/security/identity.h"
#include "transport/options.h"

namespace hawser {

// The contents of the files at one time, after all checks have passed. Immutable.
struct CertificateBundle {
  CertificateSet set;
  CertificateFacts facts;
  // 0 for the files that Open read; increases by 1 with each bundle that replaces another.
  uint64_t version = 0;
};

// Keeps the newest valid bundle. A separate thread checks the files for changes every
// tls_reload_ms, so that a slow disk never blocks the event loop.
//
// Files are valid if they belong together, the certificate is valid now, and the certificate names
// this node. If changed files are not valid, the error is logged, the previous bundle stays in use,
// and the files are checked again every tls_reload_ms, because a certificate may become valid
// later. Once a day, a warning is logged if the certificate in use has expired or will expire
// within a week. Another warning is logged if everybody can read the private key.
//
// Each transport with TLS has one instance, and so has the admin server. current() and refused()
// may be called from any thread, all other methods only from the thread that called Open.
class CertificateFiles : public std::enable_shared_from_this<CertificateFiles> {
 public:
  // Reads the files that `options` names. Returns InvalidArgument, with the name of the option, if
  // a file is not valid. The last copy of the pointer calls StopWatching.
  static absl::StatusOr<std::shared_ptr<CertificateFiles>> Open(const Options& options);
  CertificateFiles(const CertificateFiles&) = delete;
  CertificateFiles& operator=(const CertificateFiles&) = delete;

  // Starts the thread that watches the files. `changed` runs on that thread after each new bundle,
  // and `checked` after each check for changes.
  // REQUIRES: Watch was not called before.
  void Watch(std::function<void()> changed, std::function<void()> checked = nullptr);

  // Ends the thread that watches the files. If the disk does not respond, the thread ends later,
  // but calls nothing any more. Idempotent.
  void StopWatching();

  std::shared_ptr<const CertificateBundle> current() const {
    MutexLock lock(&mu_);
    return current_;
  }
  // Returns how often changed files were refused.
  uint64_t refused() const { return refused_; }

 private:
  // The device, inode, size and modification time of the files, which differ after a change.
  using Stamp = std::string;

  explicit CertificateFiles(const Options& options) : options_(options) {}
  Stamp Look() const;
  absl::StatusOr<std::shared_ptr<CertificateBundle>> Read() const;
  void Run();
  // Returns true if the files must be read again.
  bool LookAgain();
  // Makes `bundle` the current one, or logs why the files are refused.
  void Take(absl::StatusOr<std::shared_ptr<CertificateBundle>> bundle);
  // Logs a warning if users who are neither the owner of the key file nor in its group can read it.
  void CheckKeyMode() const;
  void CheckExpiry();

  const Options options_;
  std::function<void()> changed_;
  std::function<void()> checked_;
  Stamp seen_;           // The state of the files when they were last read.
  Stamp last_look_;      // The state of the files at the last check for changes.
  std::string refusal_;  // Why the files were refused when last read; empty if they were valid.
  absl::Time next_warning_ = absl::InfinitePast();  // When CheckExpiry may log again.

  // The thread has this lock while it calls `changed` or writes to the log.
  Mutex watch_mu_;
  CondVar stopped_;
  bool stop_ ABSL_GUARDED_BY(watch_mu_) = false;
  std::future<void> ended_;  // Ready when Run has returned.
  std::thread thread_;

  std::atomic<uint64_t> refused_{0};
  mutable Mutex mu_;
  std::shared_ptr<const CertificateBundle> current_ ABSL_GUARDED_BY(mu_);
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_SECURITY_CERTIFICATE_FILES_H_
