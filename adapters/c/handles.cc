#include "adapters/c/handles.h"

#include <array>
#include <cstddef>
#include <utility>

#include "absl/base/attributes.h"
#include "absl/cleanup/cleanup.h"
#include "base/large_blocks.h"
#include "base/mutex.h"

namespace hawser {
namespace {

constexpr uint64_t kOpen = 1;
constexpr uint64_t kOneUser = 2;

// The address of the table's entries; 0 until there is a table.
std::atomic<uintptr_t> first_handle{0};

// The table of handles. Never destroyed, because threads can use handles while the process exits.
struct Table {
  Table() { first_handle.store(reinterpret_cast<uintptr_t>(entries.data())); }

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
  const uintptr_t first = first_handle.load(std::memory_order_acquire);
  const uintptr_t offset = reinterpret_cast<uintptr_t>(handle) - first;
  return first != 0 && offset < sizeof(Table::entries) && offset % sizeof(hawser_node) == 0;
}

ABSL_ATTRIBUTE_COLD ABSL_ATTRIBUTE_NOINLINE void NotifyUnused() {
  MutexLock lock(&Handles().mu);
  Handles().unused.NotifyAll();
}

void Leave(hawser_node* handle) {
  if (handle->state.fetch_sub(kOneUser) == kOneUser) NotifyUnused();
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
  std::unique_ptr<CNode> node(handle->node);
  // Threads that wait inside the node return now.
  node->Stop(absl::ZeroDuration());
  Table& table = Handles();
  {
    MutexLock lock(&table.mu);
    while (handle->state.load() >= kOneUser) table.unused.Wait(&table.mu);
    handle->node = nullptr;
  }
  CNode::Destroy(std::move(node));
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
