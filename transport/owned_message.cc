#include "transport/owned_message.h"

#include "transport/memory/message_pool.h"

namespace hawser {

OwnedMessage::OwnedMessage(const MessageView& message, Lease lease)
    : view_(message), lease_(std::move(lease)) {
  if (const size_t bytes = StructBytes(message); bytes > 0) arrays_.reset(new char[bytes]);
  CopyContent(arrays_.get(), /*payload=*/nullptr, &view_);
}

}  // namespace hawser
