#include "base/path_claim.h"

#include <deque>
#include <filesystem>
#include <map>
#include <system_error>
#include <utility>

#include "base/mutex.h"

namespace hawser {
namespace {

// The paths that are claimed, and who waits for each. The process has one instance. Thread-safe.
class ClaimedPaths {
 public:
  using Granted = absl::AnyInvocable<void(PathClaim) &&>;

  void Claim(const std::string& path, Granted granted) {
    {
      MutexLock lock(&mu_);
      const auto [entry, is_free] = waiting_.try_emplace(path);
      if (!is_free) return entry->second.push_back(std::move(granted));
    }
    Grant(path, std::move(granted));
  }

 private:
  void Grant(const std::string& path, Granted granted) {
    std::move(granted)(PathClaim(this, [path](ClaimedPaths* self) { self->Release(path); }));
  }

  void Release(const std::string& path) {
    Granted next;
    {
      MutexLock lock(&mu_);
      std::deque<Granted>& waiting = waiting_.at(path);
      if (waiting.empty()) {
        waiting_.erase(path);
        return;
      }
      next = std::move(waiting.front());
      waiting.pop_front();
    }
    Grant(path, std::move(next));
  }

  Mutex mu_;
  std::map<std::string, std::deque<Granted>> waiting_ ABSL_GUARDED_BY(mu_);
};

thread_local const std::shared_ptr<const void>* current_path_owner = nullptr;

}  // namespace

PathOwnerScope::PathOwnerScope(std::shared_ptr<const void> owner)
    : owner_(std::move(owner)), before_(std::exchange(current_path_owner, &owner_)) {}

PathOwnerScope::~PathOwnerScope() { current_path_owner = before_; }

void ClaimPath(const std::string& path, absl::AnyInvocable<void(PathClaim) &&> granted) {
  // Is never destroyed, because a detached thread can have a claim when the process exits.
  static auto* const paths = new ClaimedPaths;
  if (current_path_owner != nullptr) {
    auto if_owned = [owner = std::weak_ptr<const void>(*current_path_owner),
                     inner = std::move(granted)](PathClaim claim) mutable {
      std::move(inner)(owner.expired() ? nullptr : std::move(claim));
    };
    granted = std::move(if_owned);
  }
  std::error_code error;
  const std::filesystem::path absolute = std::filesystem::absolute(path, error);
  paths->Claim(error ? path : absolute.lexically_normal().string(), std::move(granted));
}

}  // namespace hawser
