#ifndef HAWSER_TESTS_SITUATIONS_NURAFT_CLIENTS_H_
#define HAWSER_TESTS_SITUATIONS_NURAFT_CLIENTS_H_

// The clients in the member program for NuRaft.

#include <exception>
#include <libnuraft/nuraft.hxx>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "tests/situations/entries.h"
#include "tests/situations/member.h"

namespace hawser::situations {

// Executes a request `write` or `load`, and responds when its last client has ended. Thread-safe.
class Clients : public std::enable_shared_from_this<Clients> {
 public:
  Clients(nuraft::raft_server* server, const Request& request)
      : server_(server), request_(request), bytes_(request.number(2)), active_(request.number(3)) {}

  // Gives each client a thread, for a server whose appends block.
  void RunInThreads() {
    std::vector<std::thread> threads(request_.number(3));
    std::unique_lock<std::mutex> gate(mu_);  // The time begins when all threads exist.
    for (std::thread& thread : threads) {
      thread = std::thread([this] {
        while (const std::optional<Workload::Entry> entry = Begin()) End(*entry, *Append(*entry));
      });
    }
    gate.unlock();
    for (std::thread& thread : threads) thread.join();
  }

  // Lets the handler of each write begin the next one, for a server with async_handler.
  void StartInHandlers() {
    for (uint64_t clients = request_.number(3); clients > 0; --clients) Continue();
  }

 private:
  using Result = nuraft::cmd_result<nuraft::ptr<nuraft::buffer>>;

  void Continue() {
    const std::optional<Workload::Entry> entry = Begin();
    if (!entry) return;
    Append(*entry)->when_ready(Result::handler_type2(
        [self = shared_from_this(), entry = *entry](Result& result, nuraft::ptr<std::exception>&) {
          self->End(entry, result);
          self->Continue();
        }));
  }

  // Returns the next entry of a client, or nothing if that client must end.
  std::optional<Workload::Entry> Begin() {
    const std::lock_guard<std::mutex> lock(mu_);
    if (!workload_) workload_ = std::make_unique<Workload>(request_);
    const std::optional<Workload::Entry> entry = failed_ ? std::nullopt : workload_->Begin();
    if (entry || --active_ > 0) return entry;
    failed_ ? request_.Fail("an entry was not committed") : request_.Succeed(workload_->response());
    return std::nullopt;
  }

  nuraft::ptr<Result> Append(const Workload::Entry& entry) {
    const nuraft::ptr<nuraft::buffer> data = nuraft::buffer::alloc(bytes_);
    FillEntry(entry.number, data->data_begin(), bytes_);
    return server_->append_entries({data});
  }

  void End(const Workload::Entry& entry, const Result& result) {
    const bool committed =
        result.get_accepted() && result.get_result_code() == nuraft::cmd_result_code::OK;
    const std::lock_guard<std::mutex> lock(mu_);
    workload_->End(entry);
    if (!committed) failed_ = true;
  }

  nuraft::raft_server* const server_;
  const Request request_;
  const size_t bytes_;
  std::mutex mu_;  // Guards the members below.
  std::unique_ptr<Workload> workload_;
  uint64_t active_;
  bool failed_ = false;
};

}  // namespace hawser::situations

#endif  // HAWSER_TESTS_SITUATIONS_NURAFT_CLIENTS_H_
