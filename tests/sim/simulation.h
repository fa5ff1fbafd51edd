#ifndef HAWSER_TESTS_SIM_SIMULATION_H_
#define HAWSER_TESTS_SIM_SIMULATION_H_

// Runs a cluster in virtual time: first with faults, then without, when it must recover.

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "tests/sim/scenario.h"
#include "tests/sim/sim_process.h"
#include "tests/sim/wire_watch.h"

namespace hawser {

struct SimResult {
  bool ok = false;
  std::string failure;
  SimCounts counts;
  uint64_t turns = 0;
  uint64_t connections = 0;
  uint64_t buffer_bytes_max = 0;  // The most that was referenced at one time.
  int64_t virtual_ms = 0;
  std::array<uint64_t, kSimActionCount> actions{};
  TransitionTable transitions;
};

// Runs one seed. simulation.cc contains the driver, and simulation_actions.cc the faults.
class Simulation : private FakeFaults {
 public:
  Simulation(const Scenario& scenario, bool trace);
  ~Simulation() override;

  SimResult Run();

 private:
  using Address = std::string;

  // --- Driving ---

  // Runs all turns and timers until `until_ns`, or until a check fails.
  void RunUntil(int64_t until_ns);
  void RunFor(int64_t ns) { RunUntil(world_.network.now_ns() + ns); }
  SimProcess* Start(NodeId id, const std::string& address);
  SimProcess* Find(NodeId id) const;
  void Trouble();
  void Heal();
  // Waits until no messages are queued or in flight. Returns false if that takes too long.
  bool Rest();
  // Sends messages of several kinds between all nodes. All of them must arrive.
  void SendFinalMessages();
  void CheckEnd();

  // --- Actions ---

  void ScheduleAction();
  void Act();
  void Do(SimAction action);
  void SendBurst(bool from_outside);
  void Cut();
  void CutFrames();
  // Moves a stream to another link while frames are held up on the old one, which may then fail.
  void SlowSwitch();
  void Stall(bool partition);
  void Delay();
  void RefuseDials();
  void End(bool kill);
  void EndProcess(SimProcess* process, bool kill);
  void Twin();
  void RemovePeer();
  void Redial();
  void PinLink();
  void DrainPeer();
  // Stops everything between two nodes. Existing TCP connections stay silent for longer than that.
  void Outage();
  void EndOutage(NodeId a, NodeId b);
  void SetRdmaOutage(NodeId a, NodeId b, bool on);
  // Fails unless `from` has reported `to` as down in time, during an outage that ends at `end_ns`.
  void CheckReportedDown(NodeId from, NodeId to, int64_t end_ns);
  // Sends messages from time to time. Fails if none has arrived until `until_ns`.
  void CheckResumes(NodeId from, NodeId to, uint64_t delivered, int64_t until_ns);
  const SimAccount* AccountOf(NodeId from, NodeId to) const;
  void Join();
  // Runs `undo` after up to `ms_max`, or when the faults end.
  void Later(int64_t ms_max, SimTimers::Action undo);
  NodeId AnyNode();
  // Returns two different nodes.
  std::pair<NodeId, NodeId> AnyPair();
  SimProcess* AnyProcess() { return Find(AnyNode()); }
  // Returns the addresses of two nodes for a random kind of link.
  std::pair<Address, Address> AnyWay();

  // Implements FakeFaults.
  bool LoseDial(const std::string& from, const std::string& to) override;
  FrameFate OnFrame(const FrameWay& way, std::string* frame) override;
  void OnDroppedFrame(const FrameWay& way, absl::string_view frame) override;
  void OnArrival(const FrameWay& way, absl::string_view frame) override;

  SimWorld world_;
  WireWatch wire_;
  // When a frame has last arrived during an outage, by its sender and its receiver.
  std::map<std::pair<Address, Address>, int64_t> arrived_ns_;
  // All processes by number, and those that have not ended.
  std::vector<std::unique_ptr<SimProcess>> processes_;
  std::vector<SimProcess*> living_;
  std::vector<NodeId> members_;
  absl::flat_hash_set<std::pair<Address, Address>> partitions_;
  uint64_t turns_at_once_ = 0;
  bool outage_ = false;  // True during an outage and the check after it.
  SimResult result_;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SIM_SIMULATION_H_
