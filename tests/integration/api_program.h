#ifndef HAWSER_TESTS_INTEGRATION_API_PROGRAM_H_
#define HAWSER_TESTS_INTEGRATION_API_PROGRAM_H_

// A random program that uses the public API of two nodes.

#include <array>
#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <random>
#include <string>

#include "absl/time/time.h"
#include "tests/integration/api_program_content.h"
#include "tests/integration/api_program_node.h"
#include "tests/integration/api_program_transfer.h"
#include "transport/call.h"

namespace hawser {

// Sends messages, calls and snapshots between two nodes of this process, cancels them, removes
// peers, cuts connections, switches links, renews certificates, runs out of descriptors, and stops.
// Fails the test if the transport breaks a promise.
//
// A seed determines all steps, but not when the network and the threads make progress.
class ApiProgram {
 public:
  // Uses the empty directory `directory`.
  ApiProgram(uint32_t seed, const std::string& directory);

  void Run();

 private:
  // A call, an append or a transfer that has begun.
  struct Operation {
    ApiProgramNode* caller = nullptr;
    CallId call = 0;
    std::string text;  // Describes the operation in messages.
    std::atomic<int> ends{0};
  };
  struct Snapshot {
    ApiProgramNode* sender = nullptr;
    GroupId group = 0;
    TransferPlan plan;
  };

  uint32_t Below(uint32_t limit) { return static_cast<uint32_t>(random_() % limit); }
  ApiProgramNode* Other(const ApiProgramNode* node) const;

  void Step();
  void SendAppend(ApiProgramNode* from);
  void CallAppend(ApiProgramNode* from);
  void CallEcho(ApiProgramNode* from);
  void ExchangeContent(ApiProgramNode* from);
  void SendNewSnapshot(ApiProgramNode* from);
  void SendSnapshot(const Snapshot& snapshot, absl::Time deadline);
  void CancelOne();
  void Disturb(ApiProgramNode* node);
  void RenewCertificate(NodeId node);
  void RunOutOfDescriptors(ApiProgramNode* from);

  TransferPlan NewPlan();
  absl::Time AnyDeadline();
  Operation* NewOperation(ApiProgramNode* caller, std::string text);
  // Returns a callback for the end of `operation`. If it was successful, writers must have stored
  // the content of `plan` at least `stores` times.
  CallDone Ended(Operation* operation, uint32_t plan, int stores);

  // Runs the event loops of both nodes and the work queue once.
  void Turn(absl::Duration wait);
  // Runs turns until `done()` returns true. Returns false after a minute.
  bool TurnUntil(const std::function<bool()>& done);
  // Pins the tested link, and runs turns until both nodes send on it. Returns false after a minute.
  bool ReachTestedLink();
  // Waits for all operations, and checks that the nodes still work.
  void Settle();
  void StopAndCheck();

  std::mt19937 random_;
  const uint32_t seed_;
  const bool tls_ = Below(3) == 0;
  const uint32_t file_faults_one_in_ = Below(3) == 0 ? 30 : 0;
  WorkQueue work_;
  TransferMaker maker_;
  std::deque<Operation> operations_;
  Snapshot last_snapshot_;
  std::array<std::unique_ptr<ApiProgramNode>, 2> nodes_;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_INTEGRATION_API_PROGRAM_H_
