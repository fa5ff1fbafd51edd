#include "adapters/c/handles.h"

#include <array>
#include <cstddef>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "base/large_blocks.h"
#include "base/mutex.h"

namespace hawser {
namespace {

constexpr uint64_t kOpen = 1;
constexpr uint64_t kOneUser = 2;

// The table of handles. Never destroyed, because threads can use handles while the process exits.
struct Table {
  std::array<hawser_node, kHandlesMax> entries;
  Mutex mu;
  CondVar unused;  // Used with mu. Notified when the last user of a closed handle has left.
  size_t next ABSL_GUARDED_BY(mu) = 0;
};

Table& Handles() {
  static Table* const table = new Table;
  return *table;
}

bool IsHandle(const hawser_node* handle) {
  const auto first = reinterpret_cast<uintptr_t>(Handles().entries.data());
  const uintptr_t offset = reinterpret_cast<uintptr_t>(handle) - first;
  return offset < sizeof(Handles().entries) && offset % sizeof(hawser_node) == 0;
}

void Leave(hawser_node* handle) {
  if (handle->state.fetch_sub(kOneUser) != kOneUser) return;
  MutexLock lock(&Handles().mu);
  Handles().unused.NotifyAll();
}

}  // namespace

hawser_node* OpenHandle(std::unique_ptr<CNode> node) {
  Table& table = Handles();
  MutexLock lock(&table.mu);
  for (size_t tried = 0; tried < table.entries.size(); ++tried) {
    hawser_node* const handle = &table.entries[table.next++ % table.entries.size()];
    if (handle->node != nullptr) continue;
    handle->listen_address = node->transport()->listen_address();
    handle->node = node.release();
    handle->state.fetch_or(kOpen);
    return handle;
  }
  return nullptr;
}

void CloseHandle(hawser_node* handle) {
  if (!IsHandle(handle) || (handle->state.fetch_and(~kOpen) & kOpen) == 0) return;
  // No event loop may be left that would return the memory of the node's records.
  const auto release = absl::MakeCleanup([] { ReleaseIdleBlocks(0); });
  const std::unique_ptr<CNode> node(handle->node);
  // Threads that wait inside the node return now.
  node->Stop(absl::ZeroDuration());
  Table& table = Handles();
  MutexLock lock(&table.mu);
  while (handle->state.load() >= kOneUser) table.unused.Wait(&table.mu);
  handle->node = nullptr;
}

NodeUse::NodeUse(hawser_node* handle) : handle_(IsHandle(handle) ? handle : nullptr) {
  if (handle_ == nullptr || (handle_->state.fetch_add(kOneUser) & kOpen) != 0) return;
  Leave(handle_);
  handle_ = nullptr;
}

NodeUse::~NodeUse() {
  if (handle_ != nullptr) Leave(handle_);
}

}  // namespace hawser
