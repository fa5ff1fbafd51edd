#include "transport/ownership.h"

namespace hawser {

void ReceiveBuffer::ChargeTo(const std::shared_ptr<ReceiveAccount>& account) {
  if (account_ != nullptr) return;
  charged_bytes_ = held_bytes();
  account->Charge(charged_bytes_);
  account_ = account;
}

void ReceiveBuffer::Keep(const std::shared_ptr<ReceiveAccount>& account,
                         const std::shared_ptr<const void>& memory, size_t bytes) {
  ChargeTo(account);
  account_->Charge(bytes);
  charged_bytes_ += bytes;
  if (kept_.empty() || kept_.back() != memory) kept_.push_back(memory);
}

void ReceiveBuffer::Uncharge() {
  kept_.clear();
  account_->Uncharge(charged_bytes_);
  account_ = nullptr;
}

}  // namespace hawser
