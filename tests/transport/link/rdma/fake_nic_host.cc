// Simulates what depends on the configuration of a host: interfaces, routes and locked memory.

#include <algorithm>
#include <cerrno>

#include "tests/transport/link/rdma/fake_nic_parts.h"

namespace hawser {

void FakeNic::Move(const std::string& address, bool notify) {
  const uint64_t changes = address_changes_;
  FindDevice(address)->address.clear();
  Plug(address);
  if (!notify) return;
  address_changes_ = changes;
  for (FakeCmId* id : ids_) {
    if (id->local_address == address) id->Notify(RDMA_CM_EVENT_ADDR_CHANGE);
  }
}

void FakeNic::RemakeInterface(const std::string& address) {
  ++FindDevice(address)->interface;
  ++address_changes_;
}

void FakeNic::SetMtu(const std::string& address, ibv_mtu mtu) {
  FindDevice(address)->mtu = mtu;
  ++address_changes_;
}

std::vector<LocalAddress> FakeNic::LocalAddresses() {
  TakeTime();
  std::vector<LocalAddress> addresses;
  for (const std::string& host : Addresses()) {
    addresses.push_back({host, FindDevice(host)->interface, ""});
  }
  return addresses;
}

uint64_t FakeNic::LockableBytes() {
  TakeTime();
  const bool limited = lock_limit != kNoLockLimit && lock_limit_known;
  return limited ? lock_limit - counters_.registered_bytes : kNoLockLimit;
}

int FakeNic::ResolveRoute(rdma_cm_id* id, int timeout_ms) {
  ibv_sa_path_rec route{};
  route.mtu = DeviceOf(id->verbs)->mtu;
  return SetRoute(id, route);
}

int FakeNic::SetRoute(rdma_cm_id* id, const ibv_sa_path_rec& route) {
  if (SlowCallFails()) return ENOMEM;
  FakeCmId* const fake = FakeOf(id);
  // An id gets a route once, after its address was resolved.
  if (id->verbs == nullptr || fake->route.mtu != 0) return EINVAL;
  fake->route = route;
  id->route.path_rec = card().iwarp ? nullptr : &fake->route;
  id->route.num_paths = card().iwarp ? 0 : 1;
  fake->TellLater(0, RDMA_CM_EVENT_ROUTE_RESOLVED);
  return 0;
}

bool FakeCmId::ExceedsMtu(size_t bytes) const {
  const ibv_mtu smallest =
      std::min(nic->DeviceOf(id.verbs)->mtu, other->nic->DeviceOf(other->id.verbs)->mtu);
  return !nic->card().iwarp && route.mtu > smallest && bytes > MtuBytes(smallest);
}

}  // namespace hawser
