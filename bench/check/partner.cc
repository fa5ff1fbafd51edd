#include "bench/check/partner.h"

#include <poll.h>

#include <array>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "bench/check/check_node.h"
#include "bench/replication/member_process.h"
#include "bench/replication/peer_text.h"
#include "bench/support/clock.h"
#include "bench/support/network.h"

namespace hawser::bench::check {
namespace {

// How long a command waits for the other one to start, which may have to be built first.
constexpr int kStartMs = 15 * 60'000;
// Longer than any pause between two lines of progress.
constexpr int kSilenceMs = 5 * 60'000;
constexpr int kNoteMs = 10'000;
// Well below kNoteMs, because the leading command may be waiting behind a test of the firewall.
constexpr int kFirstNoteMs = 2'000;
// Longer than the 3 s after which the kernel reports a missing host.
constexpr int kConnectSeconds = 4;
constexpr absl::Duration kConnectPause = absl::Milliseconds(200);

absl::Status OtherHasNotStarted(absl::string_view why) {
  return NotReady(absl::StrCat("the command on the other machine was not reached: ", why,
                               "\nTo solve this: start it, and let the firewall pass TCP port ",
                               kServePort));
}

absl::Status OtherHasEnded() {
  return NotReady("the command on the other machine has ended, or no longer responds");
}

absl::StatusOr<Note> ReceiveNote(ControlChannel* channel, int timeout_ms = kNoteMs) {
  const absl::StatusOr<std::string> message = channel->ReceiveWithin(timeout_ms);
  Note note;
  if (!message.ok() || !ParsePrintable(*message, LineBreaks::kKept, &note)) return OtherHasEnded();
  return note;
}

// Returns the first connection from `host` that begins with facts. A test of the firewall can come
// before it.
absl::StatusOr<std::unique_ptr<ControlChannel>> AcceptLeader(int listener,
                                                             const std::string& host) {
  for (pollfd waiting = {listener, POLLIN, 0}; poll(&waiting, 1, kStartMs) > 0;) {
    const absl::StatusOr<int> fd = AcceptFromLeader(listener, host);
    if (absl::IsPermissionDenied(fd.status())) continue;
    if (!fd.ok()) return NotReady(fd.status().message());
    auto channel = std::make_unique<ControlChannel>(*fd);
    if (ReceiveNote(channel.get(), kFirstNoteMs).value_or(Note()).has_facts()) return channel;
  }
  return OtherHasNotStarted("it has not connected");
}

}  // namespace

absl::StatusOr<MachineFacts> Partner::Connect(const CheckPlan& plan, const MachineFacts& own,
                                              CheckReport* report) {
  const int64_t deadline_ns = NowNs() + int64_t{kStartMs} * 1'000'000;
  absl::StatusOr<int> fd;
  absl::Status shown;
  const std::string address = HostPort(plan.hosts[1], kServePort);
  while (fd = ConnectTcp(address, plan.hosts[0], kConnectSeconds), !fd.ok()) {
    // The error tells a firewall from a command that has not started.
    if (std::exchange(shown, fd.status()) != fd.status()) {
      report->Show(absl::StrCat(shown.message(), "; trying again"));
    }
    if (NowNs() > deadline_ns) return OtherHasNotStarted(shown.message());
    absl::SleepFor(kConnectPause);
  }
  channel_ = std::make_unique<ControlChannel>(*fd);
  Note note;
  *note.mutable_facts() = own;
  return Ask(note);
}

absl::Status Partner::SwitchToNodes() {
  Note note;
  note.set_start_nodes(true);
  return channel_ == nullptr ? absl::OkStatus() : Ask(note).status();
}

absl::Status Partner::SwitchToFollowers() {
  Note note;
  note.set_start_followers(true);
  return channel_ == nullptr ? absl::OkStatus() : Ask(note).status();
}

void Partner::Show(const std::string& text) {
  Note note;
  note.set_progress(text);
  Tell(note);
}

void Partner::Finish(const Outcome& outcome) {
  Note note;
  *note.mutable_outcome() = outcome;
  Tell(note);
}

absl::StatusOr<MachineFacts> Partner::Ask(const Note& note) {
  Tell(note);
  const absl::StatusOr<Note> response = ReceiveNote(channel_.get());
  if (!response.ok()) return response.status();
  return response->facts();
}

void Partner::Tell(const Note& note) {
  if (channel_ != nullptr) channel_->Send(note.SerializeAsString()).IgnoreError();
}

absl::StatusOr<Outcome> ServeCheck(const CheckPlan& plan, const MachineFacts& own,
                                   const CheckReport::Printer& print) {
  const absl::StatusOr<int> listener = ListenTcp(HostPort(plan.hosts[0], kServePort));
  if (!listener.ok()) return NotReady(listener.status().message());
  const absl::StatusOr<std::unique_ptr<ControlChannel>> leader =
      AcceptLeader(*listener, plan.hosts[1]);
  if (!leader.ok()) return leader.status();
  ControlChannel& channel = **leader;
  Note facts;
  *facts.mutable_facts() = own;
  channel.Send(facts.SerializeAsString()).IgnoreError();
  std::array<pollfd, 2> polls = {{{*listener, POLLIN, 0}, {channel.fd(), POLLIN, 0}}};
  for (std::string member = kNodeName; poll(polls.data(), polls.size(), kSilenceMs) > 0;) {
    if (polls[0].revents != 0) ServeMember(*listener, plan.hosts[1], member);
    if (polls[1].revents == 0) continue;
    const absl::StatusOr<Note> note = ReceiveNote(&channel);
    if (!note.ok()) break;
    if (note->has_outcome()) return note->outcome();
    if (note->start_followers()) member = "follower";
    if (note->start_nodes()) member = kNodeName;
    if (note->start_nodes() || note->start_followers()) {
      channel.Send(facts.SerializeAsString()).IgnoreError();
    }
    print(note->progress());
  }
  return OtherHasEnded();
}

}  // namespace hawser::bench::check
