#ifndef HAWSER_TRANSPORT_BATCH_H_
#define HAWSER_TRANSPORT_BATCH_H_

// The elements of Transport::SendBatch.

#include "codec/message_view.h"
#include "transport/ownership.h"
#include "transport/send_result.h"
#include "transport/types.h"

namespace hawser {

// The arguments of one call of Transport::Send, and its result.
struct BatchMessage {
  NodeId node = 0;
  GroupId group = 0;
  MessageView message;
  Hold hold;
  SendResult result = SendResult::kAccepted;  // Set by SendBatch.
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_BATCH_H_
