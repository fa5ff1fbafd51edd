#include "tests/sim/group_process.h"

#include <algorithm>
#include <thread>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "transport/memory/message_pool.h"
#include "transport/peer/peer.h"

namespace hawser {

using raft_network_internal::Conveyed;
using raft_network_internal::GroupSettings;
using raft_network_internal::kNoThread;
using raft_network_internal::ViewOutbox;

class GroupProcess::Port final : public raft_network_internal::PortedRaft {
 public:
  Port(GroupProcess* process, int group, uint32_t addition)
      : process_(process), group_(group), addition_(addition) {}

  Conveyed Step(int, const MessageView& view) override {
    if (process_->CheckCallback(group_, addition_)) process_->OnStep(group_, view);
    return Conveyed::kYes;
  }
  std::unique_ptr<raft_network_internal::PortedSnapshot> BeginSnapshot(
      const MessageView&) const override {
    return nullptr;
  }

 private:
  GroupProcess* const process_;
  const int group_;
  const uint32_t addition_;
};

GroupProcess::GroupProcess(GroupWorld* world, NodeId id, uint64_t incarnation,
                           std::vector<GroupRaft>* rafts)
    : world_(world),
      id_(id),
      rafts_(*rafts),
      places_(rafts->size()),
      workers_(world->scenario.threads[id]) {
  const GroupScenario& scenario = world->scenario;
  GroupSettings settings;
  settings.threads = scenario.threads[id];
  settings.wake = [this](int thread) { Wake(thread); };
  if (scenario.has_replica_ids) {
    settings.node_of = [&scenario](GroupId, uint64_t replica) { return scenario.NodeOf(replica); };
  }
  groups_ = std::make_unique<raft_network_internal::Groups>(std::move(settings));

  Options options = scenario.options;
  options.node_id = id;
  options.cluster_id = "simulated";
  options.log_sink = [this](const LogLine& line) {
    world_->trace.Line("node ", id_, " logs: ", line.text);
    if (!absl::StrContains(line.text, "is dropped, because there is no memory")) return;
    world_->oracle.OnLackOfMemory(id_);
    for (Received& each : received_) each.is_exact = false;
  };
  FakeNodeParts parts;
  parts.rdma_ports = scenario.rdma_ports;
  parts.handler = groups_.get();
  parts.planted_bug = scenario.planted_bug;
  parts.counters_start = CountersStartOf(scenario.seed);
  node_ = std::make_unique<FakeNode>(&world->network, groups_->Configure(std::move(options)),
                                     incarnation, parts);
  if (scenario.seed % 2 == 0) node_->links().events_max = 64;
  HAWSER_CHECK(groups_->Attach(node_->node()).ok());
  if (id == scenario.node_without_bundles) {
    node_->node()->ServeGroups(/*bundles=*/nullptr, /*unconfirmed_bytes_max=*/0);
  }
  for (NodeId peer = 1; peer <= scenario.nodes; ++peer) {
    if (peer != id) node_->AddPeer(peer);
  }
  node_->Start();
  for (int group = 0; group < scenario.groups; ++group) AddGroup(group);
}

GroupProcess::~GroupProcess() {
  groups_->Close();
  node_.reset();
}

// --- Replicas ---

void GroupProcess::AddGroup(int group) {
  const GroupScenario& scenario = world_->scenario;
  Place& place = places_[group];
  place.thread = static_cast<int>(world_->random.Below(workers_.size()));
  const uint32_t addition = ++place.additions;
  raft_network_internal::PlainCallbacks callbacks;
  callbacks.has_step = true;
  if (scenario.has_replica_ids) callbacks.replica = scenario.ReplicaOf(group, id_);
  callbacks.report_unreachable = [this, group, addition](uint64_t replica) {
    if (!CheckCallback(group, addition)) return;
    world_->oracle.OnReport({group, id_, world_->scenario.NodeOf(replica)});
    rafts_[group].ReportUnreachable(world_->scenario.NodeOf(replica));
  };
  callbacks.report_snapshot = [](uint64_t, bool) {};
  callbacks.on_removed = [this] { world_->oracle.Fail("a member is reported as removed"); };
  HAWSER_CHECK(groups_
                   ->AddGroup(scenario.IdOf(group), place.thread, std::move(callbacks),
                              std::make_unique<Port>(this, group, addition))
                   .ok());
  raft_network_internal::Configuration members;
  for (NodeId node = 1; node <= scenario.nodes; ++node) {
    members.voters.push_back(scenario.ReplicaOf(group, node));
  }
  groups_->SetMembers(scenario.IdOf(group), members, /*index=*/5);
  Use(group)->BeginTerm();
}

GroupRaft* GroupProcess::Use(int group) {
  if (places_[group].thread == kNoThread) return nullptr;
  List(group);
  Wake(places_[group].thread);
  return &rafts_[group];
}

void GroupProcess::List(int group) {
  Place& place = places_[group];
  if (!std::exchange(place.is_listed, true)) workers_[place.thread].ready.push_back(group);
}

bool GroupProcess::CheckCallback(int group, uint32_t addition) {
  const Place& place = places_[group];
  if (place.additions == addition && place.thread == running_ && running_ != kNoThread) return true;
  world_->oracle.Fail(absl::StrCat("node ", id_, " calls group ", group, " on thread ", running_,
                                   ", which does not have that replica"));
  return false;
}

void GroupProcess::OnStep(int group, const MessageView& view) {
  world_->oracle.OnStep(group, id_, view);
  if (world_->oracle.failed()) return;
  received_[world_->scenario.NodeOf(view.from)].stepped.Add(PayloadBytes(view));
  rafts_[group].Step(view);
  List(group);
  if (world_->random.Percent(world_->scenario.send_in_step_percent)) Send({group});
  if (places_[group].wish == Wish::kRemove) world_->oracle.Count(GroupEvent::kRemovalInStep);
  Fulfil(group);
}

// --- Moves and removals ---

void GroupProcess::MoveSoon(int group) { MakeWish(group, Wish::kMove); }

void GroupProcess::RemoveSoon(int group) { MakeWish(group, Wish::kRemove); }

void GroupProcess::MakeWish(int group, Wish wish) {
  if (Use(group) == nullptr) return;
  places_[group].wish = wish;
  places_[group].is_wish_for_step = world_->random.Percent(50);
}

bool GroupProcess::HasTakenRecords(int group) {
  const raft_network_internal::Arrivals& taken = groups_->inboxes().Taken(running_);
  for (size_t i = 0; taken.Peek(i) != nullptr; ++i) {
    const raft_network_internal::Arrival& arrival = *taken.Peek(i);
    if (arrival.head.record == nullptr || arrival.to == nullptr) continue;
    if (arrival.to->group() == world_->scenario.IdOf(group)) return true;
  }
  return false;
}

void GroupProcess::Fulfil(int group) {
  Place& place = places_[group];
  const Wish wish = std::exchange(place.wish, Wish::kNone);
  if (wish == Wish::kNone) return;
  if (std::exchange(place.is_listed, false)) {
    std::vector<int>& ready = workers_[running_].ready;
    ready.erase(absl::c_find(ready, group));
  }
  if (wish == Wish::kMove) {
    place.thread = static_cast<int>(world_->random.Below(workers_.size()));
    world_->trace.Line("node ", id_, " moves group ", group, " to thread ", place.thread);
    if (place.thread != running_ && HasTakenRecords(group)) {
      world_->oracle.Count(GroupEvent::kMoveOfRecords);
    }
    HAWSER_CHECK(groups_->MoveGroup(world_->scenario.IdOf(group), place.thread).ok());
    // The group can move on before its new worker has taken the messages.
    if (world_->random.Percent(30)) MoveSoon(group);
    Use(group);
    return;
  }
  world_->trace.Line("node ", id_, " removes group ", group);
  place.thread = kNoThread;
  groups_->RemoveGroup(world_->scenario.IdOf(group));
  for (Received& each : received_) each.is_exact = false;
  removed_.push_back(group);
  add_ns_ = std::min(add_ns_, world_->network.now_ns() + world_->random.Skewed(0, 100) * kMs);
}

// --- Running ---

void GroupProcess::Wake(int thread) {
  Worker& worker = workers_[thread];
  if (worker.due_ns != kNever) return;
  worker.due_ns =
      world_->network.now_ns() + world_->random.Between(1, world_->scenario.wake_us_max) * 1000;
}

void GroupProcess::StallWorker(int64_t until_ns) {
  workers_[world_->random.Below(workers_.size())].stalled_until_ns = until_ns;
}

void GroupProcess::StallWorkers(int64_t until_ns) {
  for (Worker& worker : workers_) worker.stalled_until_ns = until_ns;
}

void GroupProcess::Calm() {
  StallWorkers(0);
  for (Place& place : places_) place.wish = Wish::kNone;
}

int64_t GroupProcess::NextTurnNs() const {
  int64_t next_ns = std::min(node_->NextTurnNs(), add_ns_);
  for (const Worker& worker : workers_) {
    next_ns = std::min(next_ns, std::max(worker.due_ns, worker.stalled_until_ns));
  }
  return next_ns;
}

void GroupProcess::Turn() {
  const int64_t now_ns = world_->network.now_ns();
  if (add_ns_ <= now_ns) {
    add_ns_ = kNever;
    for (const int group : std::exchange(removed_, {})) {
      world_->trace.Line("node ", id_, " adds group ", group);
      world_->oracle.OnAbsence(group, id_);
      AddGroup(group);
    }
    return;
  }
  const auto due = absl::c_find_if(workers_, [now_ns](const Worker& each) {
    return std::max(each.due_ns, each.stalled_until_ns) <= now_ns;
  });
  if (due == workers_.end()) return RunLoop(kNoThread);
  const int thread = static_cast<int>(due - workers_.begin());
  world_->random.Percent(world_->scenario.beside_loop_percent) ? RunLoop(thread)
                                                               : RunWorker(thread);
}

void GroupProcess::RunLoop(int thread) {
  // Only another thread finds the event loop taken, and so must use its inbox.
  node_->links().before_sleep = [&] {
    if (thread == kNoThread) return;
    world_->oracle.Count(GroupEvent::kBesideLoop);
    std::thread([&] { RunWorker(std::exchange(thread, kNoThread)); }).join();
  };
  node_->Turn();
  node_->links().before_sleep = nullptr;
  node_->CheckInvariants();
  for (NodeId peer = 1; peer <= world_->scenario.nodes; ++peer) {
    if (!has_queued_bundle_[peer]) continue;
    const AdmissionControl* const admission = node_->node()->FindAdmission(peer);
    const bool is_queued = admission->entered(Lane::kAppend).messages != 0;
    if (is_queued && !admission->takes_bundles()) world_->oracle.Count(GroupEvent::kUnbundling);
    has_queued_bundle_[peer] = is_queued && admission->takes_bundles();
  }
}

void GroupProcess::RunWorker(int thread) {
  running_ = thread;
  workers_[thread].due_ns = kNever;
  for (const int group : std::vector<int>(workers_[thread].ready)) {
    if (!places_[group].is_wish_for_step) Fulfil(group);
  }
  groups_->Deliver(thread, /*patience_ns=*/0);
  SendReady(thread);
  running_ = kNoThread;
}

bool GroupProcess::IsAtRest() const {
  const auto is_due = [](const Worker& each) { return each.due_ns != kNever; };
  if (add_ns_ != kNever || node_->inbox_waits() || absl::c_any_of(workers_, is_due)) return false;
  for (NodeId id = 1; id <= world_->scenario.nodes; ++id) {
    if (id == id_) continue;
    const Peer* const peer = node_->core().FindPeer(id);
    if (peer == nullptr || peer->Accounts().state != PeerState::kUp) return false;
    if (peer->ledger().queued.messages + peer->ledger().in_flight.messages != 0) return false;
  }
  return true;
}

// --- Sending ---

void GroupProcess::SendReady(int thread) {
  std::vector<int> groups;
  for (const int group : std::exchange(workers_[thread].ready, {})) {
    places_[group].is_listed = false;
    if (rafts_[group].has_ready()) groups.push_back(group);
  }
  if (groups.empty()) return;
  if (world_->random.Percent(world_->scenario.batch_percent)) return Send(groups);
  for (const int group : groups) Send({group});
}

void GroupProcess::Send(absl::Span<const int> groups) {
  std::vector<GroupId> ids;
  for (const int group : groups) ids.push_back(world_->scenario.IdOf(group));
  // SendBatch also bundles if all groups but one have no messages.
  const bool may_bundle = groups.size() > 1 || world_->random.Percent(30);
  world_->trace.Line("node ", id_, ", thread ", running_, may_bundle ? ": SendBatch" : ": Send");
  world_->oracle.BeginCall();
  {
    ViewOutbox outbox(groups_.get(), may_bundle);
    for (size_t i = 0; i < groups.size(); ++i) {
      const size_t position = i % ViewOutbox::kGroupsMax;
      if (position == 0) outbox.Begin(absl::MakeSpan(ids).subspan(i, ViewOutbox::kGroupsMax));
      HAWSER_CHECK(outbox.Select(position).raft != nullptr);
      for (GroupLetter& each : rafts_[groups[i]].TakeReady()) AddLetter(groups[i], &each, &outbox);
    }
  }
  for (NodeId to = 1; to <= world_->scenario.nodes; ++to) {
    const AdmissionControl* const admission = node_->node()->FindAdmission(to);
    if (admission == nullptr) continue;
    NoteRefusals(to);
    has_queued_bundle_[to] = may_bundle && admission->takes_bundles();
  }
}

void GroupProcess::AddLetter(int group, GroupLetter* letter, ViewOutbox* outbox) {
  letter->view.entries = letter->entries;
  const NodeId to = world_->scenario.NodeOf(letter->view.to);
  const MessageView& view = world_->oracle.OnSend({group, id_, to}, letter->view);
  const bool lends = PayloadBytes(view) > 30000 && world_->random.Percent(20);
  if (lends) return outbox->Lend(view, std::make_shared<char>());
  *outbox->place().view = view;
  outbox->Add();
}

void GroupProcess::NoteRefusals(NodeId to) {
  const AdmissionControl* const admission = node_->node()->FindAdmission(to);
  const auto before = std::exchange(refused_[to], admission->refused());
  for (int i = 0; i < kSendRefusalCount; ++i) {
    const uint64_t count = refused_[to][i] - before[i];
    if (count == 0) continue;
    const SendResult result = SendRefusal(i);
    const bool is_full = result == SendResult::kQueueBytes || result == SendResult::kQueueMessages;
    world_->oracle.OnRefusal(to, is_full);
    if (!is_full) continue;
    const bool has_room =
        world_->scenario.has_roomy_queues && admission->entered(Lane::kAppend).bytes < 1 << 20;
    world_->oracle.Count(has_room ? GroupEvent::kHeldBack : GroupEvent::kFullQueue, count);
  }
}

}  // namespace hawser
