#include "adapters/libraft/uv_transport.h"

#include <cstring>
#include <utility>

namespace hawser::libraft {

void UvStreamCloser::operator()(uv_stream_t* stream) const {
  uv_close(reinterpret_cast<uv_handle_t*>(stream), [](uv_handle_t* handle) { raft_free(handle); });
}

UvTransport::UvTransport() {
  SetVersion(&for_disk_);
  for_disk_.impl = this;
  for_disk_.init = [](raft_uv_transport* self, raft_id id, const char* address) {
    return Of(self)->Init(id, address);
  };
  for_disk_.listen = [](raft_uv_transport* self, raft_uv_accept_cb) { return Of(self)->Listen(); };
  for_disk_.connect = [](raft_uv_transport*, raft_uv_connect*, raft_id, const char*,
                         raft_uv_connect_cb) -> int { return RAFT_NOCONNECTION; };
  for_disk_.close = [](raft_uv_transport* self, raft_uv_transport_close_cb callback) {
    Of(self)->Close(callback);
  };
}

void UvTransport::Use(raft_uv_transport* application, Accepted accepted) {
  application_ = application;
  accepted_ = std::move(accepted);
}

int UvTransport::Init(raft_id id, const char* address) {
  if (application_ == nullptr) return 0;
  application_->errmsg[0] = '\0';
  const int status = application_->init(application_, id, address);
  if (status != 0) std::memcpy(for_disk_.errmsg, application_->errmsg, sizeof(for_disk_.errmsg));
  application_->data = this;
  return status;
}

int UvTransport::Listen() {
  if (application_ == nullptr) return 0;
  const auto on_accept = [](raft_uv_transport* application, raft_id server, const char* address,
                            uv_stream_t* stream) {
    UvStream owned(stream);
    // cowsql's transport also accepts after it has closed.
    auto* const self = static_cast<UvTransport*>(application->data);
    if (self != nullptr) self->accepted_(server, address, std::move(owned));
  };
  return application_->listen(application_, on_accept);
}

void UvTransport::Connect(raft_id server, const std::string& address, Connected done) {
  struct Request {
    raft_uv_connect connect;
    UvTransport* owner;
    std::string address;  // The application may read it until the callback.
    Connected done;
  };
  const auto on_result = [](raft_uv_connect* connect, uv_stream_t* stream, int status) {
    const std::unique_ptr<Request> ended(static_cast<Request*>(connect->data));
    ended->done(UvStream(status == 0 ? stream : nullptr), status);
    --ended->owner->open_connects_;
    ended->owner->FinishClosing();
  };
  auto* const request = new Request{{}, this, address, std::move(done)};
  request->connect.data = request;
  ++open_connects_;
  const int status = application_->connect(application_, &request->connect, server,
                                           request->address.c_str(), on_result);
  if (status != 0) on_result(&request->connect, nullptr, status);
}

void UvTransport::Close(raft_uv_transport_close_cb callback) {
  close_callback_ = callback;
  if (application_ == nullptr) return FinishClosing();
  application_->close(application_, [](raft_uv_transport* application) {
    auto* const self = static_cast<UvTransport*>(std::exchange(application->data, nullptr));
    self->application_ = nullptr;
    self->FinishClosing();
  });
}

// cowsql's transport reports that it has closed while its connects still run.
void UvTransport::FinishClosing() {
  if (close_callback_ == nullptr || application_ != nullptr || open_connects_ > 0) return;
  std::exchange(close_callback_, nullptr)(&for_disk_);
}

}  // namespace hawser::libraft
