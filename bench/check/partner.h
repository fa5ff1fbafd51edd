#ifndef HAWSER_BENCH_CHECK_PARTNER_H_
#define HAWSER_BENCH_CHECK_PARTNER_H_

// The connection between the two commands of a check.
//
// One command leads, and the other one, its partner, starts processes for it. The first connection
// to the partner carries Notes. Each later one controls a node, or after SwitchToFollowers() a
// follower. They are not counted, because a test of the firewall can come between them.

#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "bench/check/check.pb.h"
#include "bench/check/check_plan.h"
#include "bench/check/check_report.h"
#include "bench/replication/control_channel.h"

namespace hawser::bench::check {

// A Partner is the leading command's end of the connection.
//
// There is one per leading command. It owns the socket. Threads: the main thread.
class Partner {
 public:
  // Waits until the command on the other machine has started, and returns its facts. Shows why it
  // cannot be reached meanwhile.
  absl::StatusOr<MachineFacts> Connect(const CheckPlan& plan, const MachineFacts& own,
                                       CheckReport* report);

  // Let the partner start nodes or followers from now on. Return NotReady() if the partner was
  // connected, and has ended or does not respond.
  absl::Status SwitchToNodes();
  absl::Status SwitchToFollowers();

  // Let the partner print progress, and end. Do nothing without a connection.
  void Show(const std::string& text);
  void Finish(const Outcome& outcome);

 private:
  absl::StatusOr<MachineFacts> Ask(const Note& note);
  void Tell(const Note& note);

  std::unique_ptr<ControlChannel> channel_;
};

// Works as the partner, for no address but that of the other machine, and prints the progress.
// Returns the outcome of the leading command, or NotReady() if that does not start, or ends early.
absl::StatusOr<Outcome> ServeCheck(const CheckPlan& plan, const MachineFacts& own,
                                   const CheckReport::Printer& print);

}  // namespace hawser::bench::check

#endif  // HAWSER_BENCH_CHECK_PARTNER_H_
