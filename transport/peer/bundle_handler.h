#ifndef HAWSER_TRANSPORT_PEER_BUNDLE_HANDLER_H_
#define HAWSER_TRANSPORT_PEER_BUNDLE_HANDLER_H_

// The interface through which a node passes received bundles to RaftGroups.

#include "absl/types/span.h"
#include "codec/bundle.h"
#include "transport/ownership.h"
#include "transport/types.h"

namespace hawser {

class BundleHandler {
 public:
  // Like RaftHandler::OnMessage for each record. Only their heads were checked. `records` is valid
  // during the call, and their bytes while a share of `lease` is kept. If `lease` is empty,
  // the handler must copy what it keeps.
  virtual void OnBundle(NodeId from, absl::Span<const BundledHead> records, const Lease& lease) = 0;

 protected:
  ~BundleHandler() = default;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_PEER_BUNDLE_HANDLER_H_
