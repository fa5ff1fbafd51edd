#ifndef HAWSER_TESTS_ADAPTERS_NURAFT_STREAM_CLIENT_H_
#define HAWSER_TESTS_ADAPTERS_NURAFT_STREAM_CLIENT_H_

// Plays server 1 as a leader in stream mode, which does not wait for the responses of server 2.

#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <libnuraft/snapshot_sync_req.hxx>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "tests/adapters/nuraft/generated_state.h"

namespace hawser {

// Sends the requests of term 1 through one rpc_client. Only results is thread-safe.
class StreamClient {
 public:
  explicit StreamClient(ptr<nuraft::rpc_client> client) : client_(std::move(client)) {}

  // Sends `count` appends, each with the next entry.
  void SendAppends(int count) {
    for (int i = 0; i < count; ++i, ++index_) {
      Send(std::make_shared<nuraft::req_msg>(1, nuraft::append_entries_request, 1, 2,
                                             index_ == 0 ? 0 : 1, index_, 0),
           std::make_shared<nuraft::log_entry>(1, Generate(8)), 'a');
    }
  }
  // Sends the first of several objects of a snapshot that lies beyond all entries.
  void SendObject() {
    constexpr uint64_t kIndex = 1000000;
    const auto snapshot =
        std::make_shared<nuraft::snapshot>(kIndex, 1, std::make_shared<nuraft::cluster_config>());
    nuraft::snapshot_sync_req object(snapshot, 0, Generate(1024), /*done=*/false);
    Send(std::make_shared<nuraft::req_msg>(1, nuraft::install_snapshot_request, 1, 2, 1, kIndex, 0),
         std::make_shared<nuraft::log_entry>(1, object.serialize(), nuraft::snp_sync_req), 's');
  }

  // Returns a character for each result, in the order of their arrival: 'a' for an accepted append,
  // 's' for an accepted object, '-' for a rejection, and '!' for an error.
  std::string results() const {
    const std::lock_guard<std::mutex> lock(results_->mu);
    return results_->text;
  }
  bool HasAllResults() const { return results().size() == sent_; }

 private:
  struct Results {
    std::mutex mu;
    std::string text;
  };

  void Send(ptr<nuraft::req_msg> request, ptr<nuraft::log_entry> entry, char accepted) {
    request->log_entries().push_back(std::move(entry));
    nuraft::rpc_handler done = [results = results_, accepted](ptr<nuraft::resp_msg>& response,
                                                              ptr<nuraft::rpc_exception>& error) {
      const std::lock_guard<std::mutex> lock(results->mu);
      results->text += error != nullptr ? '!' : response->get_accepted() ? accepted : '-';
    };
    ++sent_;
    client_->send(request, done, /*send_timeout_ms=*/0);
  }

  const ptr<nuraft::rpc_client> client_;
  const std::shared_ptr<Results> results_ = std::make_shared<Results>();
  uint64_t index_ = 0;
  size_t sent_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_ADAPTERS_NURAFT_STREAM_CLIENT_H_
