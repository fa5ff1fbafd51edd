#ifndef HAWSER_ADAPTERS_C_CONTENT_SERVER_H_
#define HAWSER_ADAPTERS_C_CONTENT_SERVER_H_

// Turns the calls with content of other nodes into HAWSER_CONTENT_CALL records.

#include <cstdint>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "adapters/c/content_descriptor.h"
#include "adapters/c/open_calls.h"
#include "adapters/c/options.h"
#include "adapters/c/record_writer.h"
#include "base/mutex.h"
#include "transport/transport.h"

namespace hawser {

// Accepts content as a stream at the content endpoints, and through a file at all endpoints.
//
// There is one per node. Threads: the one that runs the event loop, except for KeepFile.
class ContentServer {
 public:
  // Both pointers must outlive the server, which must outlive the transport.
  ContentServer(OpenCalls* calls, RecordWriter* writer) : calls_(calls), writer_(writer) {}

  // Registers the endpoints. REQUIRES: the option content_endpoints is set.
  absl::Status Register(const NodeOptions& options, Transport* transport);

 private:
  // Content that waits for its call.
  struct File {
    uint64_t number = 0;
    ContentDescriptor content;
  };

  absl::StatusOr<CallContent> OnStream(NodeId from, const std::string& endpoint,
                                       absl::string_view header);
  // Passes a call to the program.
  void AddCall(NodeId from, absl::string_view endpoint, absl::string_view request,
               ContentDescriptor content, CallResponder responder);

  // file_server.cc
  absl::Status RegisterFileCalls(EndpointOptions options, Transport* transport);
  // Takes over the file at `path`, in place of an earlier one of the same node. Any thread.
  void KeepFile(NodeId from, uint64_t number, const std::string& path);
  // Returns an empty descriptor if there is no such file.
  ContentDescriptor TakeFile(NodeId from, uint64_t number);
  void OnFileCall(const Caller& caller, absl::string_view bytes, CallResponder responder);

  OpenCalls* const calls_;
  RecordWriter* const writer_;
  std::vector<std::string> endpoints_;  // With and without content.
  std::vector<std::string> joining_endpoints_;
  Mutex mu_;
  absl::flat_hash_map<NodeId, File> files_ ABSL_GUARDED_BY(mu_);
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_C_CONTENT_SERVER_H_
