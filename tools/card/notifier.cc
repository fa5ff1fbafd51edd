#include "tools/card/notifier.h"

#include <sys/eventfd.h>

#include <utility>

#include "tools/card/card.h"
#include "tools/card/interpose.h"

namespace hawser::card {

bool Notifier::Create(Descriptor channel) {
  channel_ = std::move(channel);
  return channel_.valid() && memory_.Create(sizeof(State));
}

bool Notifier::Open(Descriptor memory, Descriptor channel) {
  channel_ = std::move(channel);
  return channel_.valid() && memory_.Map(std::move(memory));
}

void Notifier::Arm(bool solicited_only) {
  if (!solicited_only) return state().armed.store(Armed::kAll);
  Armed expected = Armed::kNo;
  state().armed.compare_exchange_strong(expected, Armed::kSolicited);
}

void Notifier::Notify(bool solicited, int64_t due_ns) {
  Armed armed = state().armed.load();
  do {
    if (armed == Armed::kNo || (armed == Armed::kSolicited && !solicited)) return;
  } while (!state().armed.compare_exchange_weak(armed, Armed::kNo));
  // An earlier event may still wait to be taken, and its completion can be due later.
  int64_t latest_ns = state().due_ns.load();
  while (latest_ns < due_ns && !state().due_ns.compare_exchange_weak(latest_ns, due_ns)) {
  }
  ++state().events;
  // This is not counted as a system call, because a real card raises an interrupt instead.
  HAWSER_NEXT(eventfd_write)(channel_.get(), 1);
}

bool Notifier::TakeEvent() {
  if (state().events.load() == 0) return false;
  --state().events;
  const int64_t due_ns = state().due_ns.load();
  while (due_ns != 0 && NowNs() < due_ns) {
  }
  return true;
}

}  // namespace hawser::card
