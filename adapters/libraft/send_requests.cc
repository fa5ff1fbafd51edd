#include "adapters/libraft/send_requests.h"

#include "base/check.h"

namespace hawser::libraft {

SendRequests::~SendRequests() {
  HAWSER_CHECK(due_.empty());
  for (SendRequest* request : spare_) delete request;
}

SendRequest* SendRequests::Open(raft_io_send* request, raft_io_send_cb callback, NodeId node) {
  SendRequest* made = nullptr;
  if (spare_.empty()) {
    made = new SendRequest;
  } else {
    made = spare_.back();
    spare_.pop_back();
    *made = SendRequest();
  }
  if (request != nullptr) request->cb = callback;
  made->owner = this;
  made->request = callback == nullptr ? nullptr : request;
  made->node = node;
  made->outages = destinations_[node].outages;
  return made;
}

void SendRequests::Finish(SendRequest* request, int status) {
  request->status = status;
  due_.push_back(request);
}

void SendRequests::Held(SendRequest* request) {
  Destination& destination = destinations_[request->node];
  destination.held_bytes += request->held_bytes;
  destination.last_held = request->released ? nullptr : request;
}

void SendRequests::Released(void* argument) {
  auto* request = static_cast<SendRequest*>(argument);
  SendRequests* const self = request->owner;
  Destination& destination = self->destinations_[request->node];
  destination.held_bytes -= request->held_bytes;
  destination.stalled = false;
  if (destination.last_held == request) destination.last_held = nullptr;
  request->released = true;
  if (!request->transfer || request->settled) self->due_.push_back(request);
}

uint64_t SendRequests::held_bytes(NodeId node) const {
  const auto found = destinations_.find(node);
  return found == destinations_.end() ? 0 : found->second.held_bytes;
}

std::vector<NodeId> SendRequests::TakeStalled() {
  std::vector<NodeId> nodes;
  for (auto& [node, destination] : destinations_) {
    if (destination.stalled) nodes.push_back(node);
    destination.stalled = destination.held_bytes > 0;
  }
  return nodes;
}

bool SendRequests::RepeatsHeldProbe(const SendRequest& request) const {
  const auto found = destinations_.find(request.node);
  if (found == destinations_.end() || found->second.last_held == nullptr) return false;
  return found->second.last_held->place == request.place && !pipelines_(request.node);
}

void SendRequests::OnTransferEnded(SendRequest* request, int status) {
  request->settled = true;
  request->status = status;
  if (request->released) due_.push_back(request);
}

void SendRequests::OnOutage(NodeId node) {
  Destination& destination = destinations_[node];
  ++destination.outages;
  destination.last_held = nullptr;  // A failed link can keep its Holds for a while.
}

bool SendRequests::Fire() {
  if (due_.empty()) return false;
  // Requests that become due inside the callbacks wait for the next call of Fire.
  firing_.swap(due_);
  for (SendRequest* request : firing_) {
    int status = request->status;
    if (request->outages != destinations_[request->node].outages && !request->settled) {
      status = RAFT_NOCONNECTION;
    }
    if (status != 0 && request->append && !pipelines_(request->node)) status = 0;
    if (canceled_) status = RAFT_CANCELED;
    raft_io_send* const done = request->request;
    request->copy.reset();
    spare_.push_back(request);
    if (done != nullptr) done->cb(done, status);
  }
  firing_.clear();
  return true;
}

}  // namespace hawser::libraft
