#include "adapters/raft_network/core/sent_snapshots.h"

#include <sys/stat.h>

#include <atomic>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "adapters/raft_network/core/snapshot_content.h"
#include "transport/content_io.h"

namespace hawser::raft_network_internal {
namespace {

struct SentSnapshot {
  Context* context;
  Inboxes* inboxes;
  std::weak_ptr<Replica> replica;
  uint64_t to;
  std::shared_ptr<std::atomic<CallId>> call;
};

SnapshotHead::Files KindOfFiles(const std::string& path) {
  if (path.empty()) return SnapshotHead::Files::kNone;
  struct stat state = {};
  const bool is_directory = stat(path.c_str(), &state) == 0 && S_ISDIR(state.st_mode);
  return is_directory ? SnapshotHead::Files::kDirectory : SnapshotHead::Files::kFile;
}

std::unique_ptr<ContentReader> ContentOf(const SnapshotHead& head, OutgoingSnapshot* snapshot) {
  auto data = ReadMemory(snapshot->data, HoldOf(snapshot->message));
  if (head.files == SnapshotHead::Files::kNone) return data;
  SnapshotFiles& files = *snapshot->files;
  auto* const read = head.files == SnapshotHead::Files::kFile ? &ReadFile : &ReadDirectory;
  return std::make_unique<SnapshotReader>(std::move(data), snapshot->data.size(),
                                          read(std::move(files.path), nullptr),
                                          std::move(files.owner));
}

void ReportSnapshot(const SentSnapshot& sent, bool succeeded, std::string error) {
  const SharedReplica shared = sent.replica.lock();
  if (shared == nullptr) return;
  Replica* const replica = shared.get();
  sent.inboxes->Post(replica, [replica, sent, succeeded, error = std::move(error)] {
    const bool is_latest = replica->WithSnapshots([&](SnapshotState& state) {
      const auto found = state.sent.find(sent.to);
      if (found == state.sent.end() || found->second != sent.call) return false;
      state.sent.erase(found);
      return true;
    });
    if (!is_latest) return;
    if (!succeeded) {
      sent.context->warnings.Repeat(
          absl::StrCat("snapshot ", error.substr(0, 16)),
          absl::StrCat("a snapshot for ", MemberName(replica->group(), sent.to),
                       " has failed: ", error));
    }
    const int thread = replica->thread();
    if (!succeeded && replica->callbacks().report_snapshot_error) {
      replica->callbacks().report_snapshot_error(sent.to, error);
    }
    // That function can have removed or moved the replica.
    const auto report = [replica, to = sent.to, succeeded] {
      replica->callbacks().report_snapshot(to, succeeded);
    };
    replica->thread() == thread ? report() : sent.inboxes->Post(replica, report);
  });
}

}  // namespace

void SendSnapshot(Context* context, Inboxes* inboxes, const SharedReplica& replica,
                  OutgoingSnapshot* snapshot) {
  MessageView view = snapshot->view;
  const auto call = std::make_shared<std::atomic<CallId>>(0);
  replica->WithSnapshots([&](SnapshotState& state) { state.sent[view.to] = call; });
  const SentSnapshot sent = {context, inboxes, replica, view.to, call};
  if (!snapshot->files.ok()) {
    return ReportSnapshot(sent, false, std::string(snapshot->files.status().message()));
  }
  const SnapshotHead head = {KindOfFiles(snapshot->files->path), snapshot->data.size(),
                             std::move(snapshot->metadata)};
  HeadStorage head_storage;
  PutHead(head, &head_storage, &snapshot->storage.entries, &view);
  *call = context->node->SendSnapshot(
      replica->NodeOfReplica(view.to), replica->group(), view, ContentOf(head, snapshot), kNever,
      [sent](const CallResult& result) {
        ReportSnapshot(sent, result.status == CallStatus::kOk, std::string(result.text));
      },
      replica->callbacks().snapshot_timeouts);
  if (replica->thread() == kNoThread) context->node->Cancel(*call);
}

void CancelSnapshots(const Context& context, Replica* replica) {
  const auto take = [](SnapshotState& state) { return std::exchange(state.sent, {}); };
  for (const auto& [to, call] : replica->WithSnapshots(take)) context.node->Cancel(*call);
}

}  // namespace hawser::raft_network_internal
