#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_METADATA_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_METADATA_H_

// Calls the callbacks of NuRaft applications that add bytes to requests and responses, and that
// check these bytes.

#include <libnuraft/nuraft.hxx>
#include <string>

namespace hawser {

// The metadata callbacks of an application. Each NuRaftTransport owns one instance.
//
// Threads: every method can be called on any thread, several at the same time.
class NuRaftMetadata {
 public:
  explicit NuRaftMetadata(const ::nuraft::asio_service_options& options) : options_(options) {}

  // Returns the metadata to send with `response`, or with `request` if `response` is null.
  std::string Write(::nuraft::req_msg* request, ::nuraft::resp_msg* response) const {
    const auto& write = response == nullptr ? options_.write_req_meta_ : options_.write_resp_meta_;
    return write ? write(Parameters(request, response)) : std::string();
  }

  // Returns false if the application refuses `response` because of its metadata, or `request` if
  // `response` is null.
  bool Accepts(::nuraft::req_msg* request, ::nuraft::resp_msg* response,
               const std::string& metadata) const {
    const auto& read = response == nullptr ? options_.read_req_meta_ : options_.read_resp_meta_;
    const bool read_empty = response == nullptr ? options_.invoke_req_cb_on_empty_meta_
                                                : options_.invoke_resp_cb_on_empty_meta_;
    return !read || (metadata.empty() && !read_empty) ||
           read(Parameters(request, response), metadata);
  }

 private:
  static ::nuraft::asio_service_meta_cb_params Parameters(::nuraft::req_msg* request,
                                                          ::nuraft::resp_msg* response) {
    return {request->get_type(),
            request->get_src(),
            request->get_dst(),
            request->get_term(),
            request->get_last_log_term(),
            request->get_last_log_idx(),
            request->get_commit_idx(),
            request,
            response};
  }

  const ::nuraft::asio_service_options options_;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_METADATA_H_
