#include "bench/baselines/tls_stream.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <unistd.h>

#include <algorithm>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "bench/support/tls_files.h"

namespace hawser::bench {
namespace {

// The maximum number of bytes that one system call receives.
constexpr size_t kTlsReadBufferBytes = size_t{256} << 10;
// The number of encrypted bytes that are collected for one system call.
constexpr size_t kSendBytes = size_t{256} << 10;
// The maximum number of bytes that one call encrypts: four TLS records.
constexpr size_t kEncryptBytes = size_t{64} << 10;

struct Free {
  void operator()(SSL_CTX* context) const { SSL_CTX_free(context); }
  void operator()(SSL* ssl) const { SSL_free(ssl); }
};
using Context = std::unique_ptr<SSL_CTX, Free>;
using Session = std::unique_ptr<SSL, Free>;

absl::Status SslError(absl::string_view what) {
  char text[256];
  ERR_error_string_n(ERR_get_error(), text, sizeof(text));
  return absl::UnavailableError(absl::StrCat(what, ": ", text));
}

// A TlsStream encrypts the data to be sent into one buffer and sends it with one system call.
class TlsStream final : public TcpStream {
 public:
  // `session` must have completed its handshake over `fd`.
  TlsStream(int fd, const FrameLimits& limits, Session session)
      : TcpStream(fd, limits), session_(std::move(session)) {
    ciphertext_.reserve(kSendBytes + 2 * kEncryptBytes);
    BIO* const bio = BIO_new(Method());
    BIO_set_data(bio, this);
    BIO_set_init(bio, 1);
    SSL_set_bio(session_.get(), bio, bio);
  }

  bool Receive() override {
    for (;;) {
      const absl::Span<char> room = input().Room();
      if (room.empty()) return true;
      size_t bytes = 0;
      const int result = SSL_read_ex(session_.get(), room.data(), room.size(), &bytes);
      if (result <= 0) {
        set_can_receive(false);
        return SSL_get_error(session_.get(), result) == SSL_ERROR_WANT_READ;
      }
      input().Fill(bytes);
    }
  }

  bool Flush() override {
    while (can_send() && Encrypt()) {
      const absl::string_view unsent = absl::string_view(ciphertext_).substr(sent_);
      const iovec segment = {const_cast<char*>(unsent.data()), unsent.size()};
      const ssize_t sent = SendSome({&segment, 1});
      if (sent < 0) return false;
      sent_ += static_cast<size_t>(sent);
    }
    return true;
  }

 private:
  // Encrypts more data into ciphertext_ if its previous content has been sent. Returns false if
  // there is nothing to send.
  bool Encrypt() {
    if (sent_ < ciphertext_.size()) return true;
    ciphertext_.clear();
    sent_ = 0;
    while (!output().empty() && ciphertext_.size() < kSendBytes) {
      const iovec& segment = output().segments().front();
      size_t bytes = 0;
      // The write cannot fail, because the BIO accepts all bytes.
      HAWSER_CHECK(SSL_write_ex(session_.get(), segment.iov_base,
                                std::min(segment.iov_len, kEncryptBytes), &bytes) == 1);
      output().RemoveFront(bytes);
    }
    return !ciphertext_.empty();
  }

  static const BIO_METHOD* Method() {
    static const BIO_METHOD* const method = [] {
      BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "TlsStream");
      BIO_meth_set_write(made, [](BIO* bio, const char* bytes, int size) {
        static_cast<TlsStream*>(BIO_get_data(bio))
            ->ciphertext_.append(bytes, static_cast<size_t>(size));
        return size;
      });
      BIO_meth_set_read(made, [](BIO* bio, char* out, int size) {
        BIO_clear_retry_flags(bio);
        auto* const stream = static_cast<TlsStream*>(BIO_get_data(bio));
        const int received = stream->ReceiveSome(out, static_cast<size_t>(size));
        if (received < 0) BIO_set_retry_read(bio);
        return received;
      });
      BIO_meth_set_ctrl(made, [](BIO* /*bio*/, int command, long /*number*/, void* /*pointer*/) {
        return command == BIO_CTRL_FLUSH ? 1L : 0L;
      });
      return made;
    }();
    return method;
  }

  const Session session_;
  // The encrypted records. Their first sent_ bytes have been sent.
  std::string ciphertext_;
  size_t sent_ = 0;
};

absl::StatusOr<Context> MakeContext(const TlsFiles& files) {
  Context context(SSL_CTX_new(TLS_method()));
  if (context == nullptr) return SslError("SSL_CTX_new");
  SSL_CTX* const c = context.get();
  if (SSL_CTX_use_certificate_chain_file(c, files.certificate.c_str()) != 1 ||
      SSL_CTX_use_PrivateKey_file(c, files.key.c_str(), SSL_FILETYPE_PEM) != 1 ||
      SSL_CTX_load_verify_locations(c, files.ca.c_str(), nullptr) != 1) {
    return SslError(files.certificate);
  }
  SSL_CTX_set_min_proto_version(c, TLS1_3_VERSION);
  SSL_CTX_set_verify(c, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  // Sessions are never resumed.
  SSL_CTX_set_num_tickets(c, 0);
  SSL_CTX_set_read_ahead(c, 1);
  SSL_CTX_set_default_read_buffer_len(c, kTlsReadBufferBytes);
  return context;
}

absl::StatusOr<Session> DoHandshake(int fd, const Credentials& credentials, StreamEnd end) {
  const absl::StatusOr<TlsFiles> files = MakeTlsFiles(credentials);
  if (!files.ok()) return files.status();
  absl::StatusOr<Context> context = MakeContext(*files);
  if (!context.ok()) return context.status();
  Session session(SSL_new(context->get()));
  if (session == nullptr || SSL_set_fd(session.get(), fd) != 1) return SslError("SSL_new");
  const int result =
      end == StreamEnd::kConnecting ? SSL_connect(session.get()) : SSL_accept(session.get());
  if (result != 1) return SslError("TLS handshake");
  return session;
}

}  // namespace

absl::StatusOr<std::unique_ptr<TcpStream>> OpenStream(int fd, const Setup& setup, StreamEnd end) {
  const FrameLimits limits(setup.workload());
  if (!setup.has_tls()) return std::make_unique<TcpStream>(fd, limits);
  absl::StatusOr<Session> session = DoHandshake(fd, setup.tls(), end);
  if (!session.ok()) {
    close(fd);
    return session.status();
  }
  return std::make_unique<TlsStream>(fd, limits, *std::move(session));
}

}  // namespace hawser::bench
