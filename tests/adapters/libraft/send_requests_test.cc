#include "adapters/libraft/send_requests.h"

#include <functional>
#include <vector>

#include "gtest/gtest.h"

namespace hawser::libraft {
namespace {

// A raft_io_send that records the status and the number of its callbacks.
struct Call {
  Call() { request.data = this; }
  static void Done(raft_io_send* request, int status) {
    auto* const call = static_cast<Call*>(request->data);
    ++call->count;
    call->status = status;
    if (call->then) call->then();
  }

  raft_io_send request{};
  int count = 0;
  int status = -1;
  std::function<void()> then;
};

class SendRequestsTest : public testing::Test {
 protected:
  // Opens a request for an append of `bytes` to node 2 that Hawser has accepted.
  SendRequest* Append(Call* call, uint64_t bytes) {
    SendRequest* const request = requests_.Open(&call->request, &Call::Done, 2);
    request->held_bytes = bytes;
    request->append = true;
    requests_.Held(request);
    return request;
  }
  SendRequest* Snapshot(Call* call) {
    SendRequest* const request = requests_.Open(&call->request, &Call::Done, 2);
    request->transfer = true;
    requests_.Held(request);
    return request;
  }
  void Release(SendRequest* request) {
    const Hold hold = requests_.HoldOf(request);
    hold.release(hold.argument);
  }

  bool pipelines_ = true;
  SendRequests requests_{[this](NodeId) { return pipelines_; }};
};

TEST_F(SendRequestsTest, LostProbeCanBeRepeatedBeforeItsRelease) {
  pipelines_ = false;
  Call call;
  SendRequest* const probe = Append(&call, 100);
  EXPECT_TRUE(requests_.RepeatsHeldProbe(*probe));
  requests_.OnOutage(2);
  EXPECT_FALSE(requests_.RepeatsHeldProbe(*probe));
  Release(probe);
  requests_.Fire();
}

// libraft accesses its request after send has returned, so the callback must not run inside send.
TEST_F(SendRequestsTest, NodeIsStalledOnlyWhileNoneOfItsEntriesIsReleased) {
  Call calls[2];
  SendRequest* const first = Append(&calls[0], 100);
  SendRequest* const second = Append(&calls[1], 100);
  EXPECT_TRUE(requests_.TakeStalled().empty());
  EXPECT_EQ(requests_.TakeStalled(), std::vector<NodeId>{2});
  Release(first);
  EXPECT_TRUE(requests_.TakeStalled().empty());
  EXPECT_EQ(requests_.TakeStalled(), std::vector<NodeId>{2});
  Release(second);
  EXPECT_TRUE(requests_.TakeStalled().empty());
  EXPECT_TRUE(requests_.TakeStalled().empty());
  requests_.Fire();
}

TEST_F(SendRequestsTest, CallbacksRunOnlyInFire) {
  Call call;
  requests_.Finish(requests_.Open(&call.request, &Call::Done, 2), RAFT_NOCONNECTION);
  EXPECT_EQ(call.count, 0);
  EXPECT_TRUE(requests_.Fire());
  EXPECT_EQ(call.count, 1);
  EXPECT_EQ(call.status, RAFT_NOCONNECTION);
  EXPECT_FALSE(requests_.Fire());
}

// A leadership transfer has no callback and may free its request at any time.
TEST_F(SendRequestsTest, RequestWithoutCallbackIsNotAccessed) {
  auto request = std::make_unique<raft_io_send>();
  SendRequest* const opened = requests_.Open(request.get(), nullptr, 2);
  request.reset();
  requests_.Finish(opened, 0);
  EXPECT_TRUE(requests_.Fire());
}

// libraft sends messages inside callbacks. Their callbacks run in the next call of Fire.
TEST_F(SendRequestsTest, CallbackMaySend) {
  Call first;
  Call second;
  first.then = [&] { requests_.Finish(requests_.Open(&second.request, &Call::Done, 2), 0); };
  requests_.Finish(requests_.Open(&first.request, &Call::Done, 2), 0);
  EXPECT_TRUE(requests_.Fire());
  EXPECT_EQ(second.count, 0);
  EXPECT_TRUE(requests_.due());
  EXPECT_TRUE(requests_.Fire());
  EXPECT_EQ(second.count, 1);
}

TEST_F(SendRequestsTest, HeldBytesAreCountedUntilReleased) {
  Call first;
  Call second;
  SendRequest* const request = Append(&first, 100);
  SendRequest* const waiting = Append(&second, 50);
  EXPECT_EQ(requests_.held_bytes(2), 150u);
  EXPECT_EQ(requests_.held_bytes(3), 0u);
  Release(request);
  EXPECT_EQ(requests_.held_bytes(2), 50u);
  requests_.Fire();
  EXPECT_EQ(first.status, 0);
  EXPECT_EQ(second.count, 0);
  Release(waiting);
  requests_.Fire();
}

// Hawser releases the Holds of lost messages right before it reports the outage.
TEST_F(SendRequestsTest, OutageFailsRequestsReleasedBeforeIt) {
  Call lost;
  Call other;
  Call later;
  Release(Append(&lost, 10));
  SendRequest* const elsewhere = requests_.Open(&other.request, &Call::Done, 3);
  requests_.Held(elsewhere);
  Release(elsewhere);
  requests_.OnOutage(2);
  Release(Append(&later, 10));
  requests_.Fire();
  EXPECT_EQ(lost.status, RAFT_NOCONNECTION);
  EXPECT_EQ(other.status, 0);
  EXPECT_EQ(later.status, 0);
}

// libraft probes a node with decreasing indexes. An error would make it start again.
TEST_F(SendRequestsTest, FailedAppendToProbedNodeReportsSuccess) {
  Call call;
  SendRequest* const request = Append(&call, 10);
  request->status = RAFT_NOCONNECTION;
  pipelines_ = false;
  Release(request);
  requests_.Fire();
  EXPECT_EQ(call.status, 0);
}

// The callback of a snapshot waits for its arrival. If it ran when the bytes were sent and the
// snapshot was lost, libraft would wait for 30 s.
TEST_F(SendRequestsTest, SnapshotCompletesWhenItsTransferEnds) {
  for (const int status : {0, static_cast<int>(RAFT_NOCONNECTION)}) {
    Call call;
    SendRequest* const request = Snapshot(&call);
    Release(request);
    requests_.OnOutage(2);
    EXPECT_FALSE(requests_.Fire());
    requests_.OnTransferEnded(request, status);
    EXPECT_TRUE(requests_.Fire());
    EXPECT_EQ(call.status, status);
  }
}

// The transfer may end before Hawser releases the memory of the snapshot.
TEST_F(SendRequestsTest, ArrivedSnapshotWaitsForRelease) {
  Call call;
  SendRequest* const request = Snapshot(&call);
  requests_.OnTransferEnded(request, 0);
  EXPECT_FALSE(requests_.Fire());
  Release(request);
  EXPECT_TRUE(requests_.Fire());
  EXPECT_EQ(call.status, 0);
}

// raft_close cancels all requests.
TEST_F(SendRequestsTest, CancelCompletesAllRequests) {
  Call append;
  Call snapshot;
  Call small;
  Release(Append(&append, 10));
  SendRequest* const request = Snapshot(&snapshot);
  Release(request);
  requests_.OnTransferEnded(request, RAFT_NOCONNECTION);
  requests_.Finish(requests_.Open(&small.request, &Call::Done, 2), 0);
  requests_.Cancel();
  requests_.Fire();
  for (const Call* call : {&append, &snapshot, &small}) {
    EXPECT_EQ(call->count, 1);
    EXPECT_EQ(call->status, RAFT_CANCELED);
  }
}

}  // namespace
}  // namespace hawser::libraft
