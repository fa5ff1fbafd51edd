// Implements ViewOutbox with the Sender of the calling thread.

#include <memory>
#include <utility>

#include "adapters/raft_network/core/groups.h"
#include "adapters/raft_network/core/sender.h"
#include "adapters/raft_network/internal/group_node.h"

namespace hawser::raft_network_internal {
namespace {

// Keeps the memory of a sender for the thread's next call. A callback inside Send gets a new one.
std::unique_ptr<Sender>& IdleSender() {
  thread_local std::unique_ptr<Sender> sender;
  return sender;
}

Sender* TakeSender() {
  Sender* const idle = IdleSender().release();
  return idle != nullptr ? idle : new Sender();
}

}  // namespace

ViewOutbox::ViewOutbox(Groups* groups, bool has_several_groups)
    : sender_(TakeSender()), place_(sender_->place()) {
  sender_->Open(&groups->context(), &groups->inboxes(), has_several_groups);
}

ViewOutbox::~ViewOutbox() {
  if (sender_ != nullptr) Finish();
}

[[gnu::flatten]] void ViewOutbox::Finish() {
  std::unique_ptr<Sender> sender(std::exchange(sender_, nullptr));
  sender->Close();
  IdleSender() = std::move(sender);
}

[[gnu::flatten]] void ViewOutbox::Begin(absl::Span<const GroupId> groups) {
  sender_->Begin(groups);
  place_ = sender_->place();
}

ViewOutbox::Selected ViewOutbox::Select(size_t position) { return sender_->Select(position); }

[[gnu::flatten]] void ViewOutbox::Add() {
  sender_->Add();
  place_ = sender_->place();
}

void ViewOutbox::Lend(const MessageView& view, std::shared_ptr<const void> owner) {
  sender_->Lend(view, std::move(owner));
  place_ = sender_->place();
}

void ViewOutbox::AddSnapshot(OutgoingSnapshot* snapshot) { sender_->AddSnapshot(snapshot); }

void ViewOutbox::AddOwn(const MessageView& view, absl::AnyInvocable<void() &&> step) {
  sender_->AddOwn(view, std::move(step));
}

void ViewOutbox::Refuse(const MessageView& view, absl::string_view reason) {
  sender_->Refuse(view, reason);
}

}  // namespace hawser::raft_network_internal
