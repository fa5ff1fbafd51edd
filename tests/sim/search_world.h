#ifndef HAWSER_TESTS_SIM_SEARCH_WORLD_H_
#define HAWSER_TESTS_SIM_SEARCH_WORLD_H_

// SearchWorld runs one schedule in virtual time.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "tests/sim/oracle.h"
#include "tests/sim/scenario.h"
#include "tests/sim/search_member.h"
#include "tests/sim/search_schedule.h"
#include "tests/sim/wire_watch.h"
#include "tests/support/fake_link.h"
#include "transport/wire/frame.h"

namespace hawser {

// A turn after which a further event can be placed.
struct SearchPoint {
  uint32_t turn;
  std::vector<const SearchEvent*> events;  // Those that are possible there.
};

// Connects two nodes, sends a small load, and injects the events of the schedule. The stream must
// then return to RDMA, and survive one more failure of it.
//
// An instance runs once, and owns the network and both members. Single-threaded.
class SearchWorld final : private FakeFaults {
 public:
  // With `traces`, everything that happens is printed.
  SearchWorld(Schedule schedule, bool traces);
  ~SearchWorld() override;

  // Returns the first broken promise, or "". Adds the turns after the last event to `points`, which
  // can be nullptr.
  std::string Run(std::vector<SearchPoint>* points);

 private:
  static std::string RdmaAddress(NodeId id) { return FakeAddress(id) + "/rdma"; }
  SearchMember& member(NodeId id) { return id == 1 ? first_ : second_; }
  SearchMember& leader() { return member(setup_.leader); }
  SearchMember& follower() { return member(3 - setup_.leader); }
  int64_t now_ns() const { return shared_.now_ns(); }

  // search_world.cc
  // Implements FakeFaults.
  FrameFate OnFrame(const FrameWay& way, std::string* frame) override;
  void OnDroppedFrame(const FrameWay& way, absl::string_view frame) override;
  void OnArrival(const FrameWay& way, absl::string_view frame) override;
  FrameType NoteFrame(absl::string_view frame);
  // Runs turns until `done` is true. Fails with `failure` if that takes `ms` after the last timer.
  void RunUntil(const std::function<bool()>& done, int64_t ms, absl::string_view failure);
  // Returns the node whose turn is next and sets `*at_ns` to its time, or returns nullptr.
  FakeNode* NextNode(int64_t* at_ns);
  void AfterTurn();
  void AddPoint();
  // Returns true if both nodes agree on their epochs, and all their links exist at both ends.
  bool IsClean();
  bool BothSendOn(LinkKind kind);
  // Returns true if the stream is clean, uses `kind`, and has nothing to do.
  bool IsSettledOn(LinkKind kind);

  // search_events.cc
  bool IsPossible(const SearchEvent& event);
  void Inject(const SearchEvent& event);
  void InjectNetworkFault(const SearchEvent& event);
  void InjectCommand(EventKind kind, SearchMember* target);
  void InjectLoad(const SearchEvent& event);
  void SilenceRdma();
  void ResetTcp(NodeId first, int64_t other_notices_ns);
  void DropTcpPackets(int64_t ms);
  void Restart(SearchMember* target, bool kill);
  // Makes the event impossible for `ms`. Then runs `end`, unless the member has another account.
  void Last(EventKind kind, SearchMember* target, int64_t ms, std::function<void()> end = nullptr);

  const Schedule schedule_;
  const SearchSetup& setup_;
  SearchShared shared_;
  FakeNetwork& network_ = shared_.network;
  SearchPromises& promises_ = shared_.promises;
  const Scenario scenario_;
  Oracle wire_failures_{scenario_, &shared_.trace};
  WireWatch wire_{Options(), /*counters_start=*/0, &shared_.trace, &wire_failures_};
  SearchMember first_{&shared_, 1};
  SearchMember second_{&shared_, 2};

  uint32_t turn_ = 0;
  size_t injected_ = 0;  // The number of placements that have happened.
  std::vector<SearchPoint>* points_ = nullptr;
  bool has_moved_frame_ = false;  // True if a frame has left or arrived since the last point.
  int idle_points_ = 0;           // The points since the last frame that was no keepalive.
  int64_t arrived_ns_ = 0;        // When the last frame has arrived.

  std::map<std::pair<EventKind, NodeId>, int64_t> lasts_until_ns_;
  int64_t tcp_drops_until_ns_ = 0;
  int64_t rdma_silent_until_ns_ = 0;  // New RDMA links are silent until then.
  int64_t unclean_until_ns_ = 0;
  bool has_had_long_outage_ = false;
  bool lacks_grpc_ = false;  // True from a harmless reset of TCP until the stream is clean.
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SIM_SEARCH_WORLD_H_
