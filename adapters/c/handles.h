#ifndef HAWSER_ADAPTERS_C_HANDLES_H_
#define HAWSER_ADAPTERS_C_HANDLES_H_

// The handles of the C interface, which can be used after hawser_destroy without harm.

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>

#include "adapters/c/hawser.h"
#include "adapters/c/node.h"

// An entry in the table of all handles. Programs have pointers to entries. Entries are never freed,
// so a pointer can be checked at any time.
struct alignas(64) hawser_node {
  // Twice the number of threads that use the node, plus 1 until hawser_destroy is called.
  std::atomic<uint64_t> state{0};
  hawser::CNode* node = nullptr;  // Null if the entry is free.
  // Outlives the node, because a thread can read it while another one calls hawser_destroy.
  std::string listen_address;
};

namespace hawser {

// The maximum number of nodes that a process can have at the same time. A destroyed handle is
// recognized until this number of further nodes was created.
inline constexpr int kHandlesMax = 4096;

// Returns a handle for `node`, or null if there are kHandlesMax nodes. Any thread.
hawser_node* OpenHandle(std::unique_ptr<CNode> node);

// Stops and deletes the node of a handle, after other threads have stopped using it. Has no effect
// if the handle is invalid. Any thread.
void CloseHandle(hawser_node* handle);

// Prevents that the node of a handle is deleted. Exists during one call of the C interface.
class NodeUse {
 public:
  explicit NodeUse(hawser_node* handle);
  ~NodeUse();
  NodeUse(const NodeUse&) = delete;
  NodeUse& operator=(const NodeUse&) = delete;

  // Returns false if the handle is null or foreign, or if hawser_destroy was called.
  bool valid() const { return handle_ != nullptr; }
  CNode* operator->() const { return handle_->node; }

 private:
  hawser_node* handle_;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_C_HANDLES_H_
