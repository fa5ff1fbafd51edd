#ifndef HAWSER_TRANSPORT_LINK_GRPC_LAYER_STREAM_H_
#define HAWSER_TRANSPORT_LINK_GRPC_LAYER_STREAM_H_

// LayerStream reads and writes a connection through a layer of the application.

#include <cstddef>
#include <memory>
#include <optional>
#include <utility>

#include "transport/connection.h"
#include "transport/link/grpc/byte_stream.h"

namespace hawser {

// The socket only reports events. Threads: see ByteStream.
class LayerStream final : public ByteStream {
 public:
  LayerStream(int socket, int network, std::shared_ptr<ConnectionLayer> layer)
      : ByteStream(socket, network), layer_(std::move(layer)) {}

  IoResult Peek(char* first) override;
  IoResult Read(ReadBuffer* buffer, size_t room) override;
  IoResult Write(OutputQueue* queue) override;

 private:
  // Reads until the layer has no more bytes, or `*count` has reached `room`.
  IoResult Fill(char* bytes, size_t room, size_t* count);

  const std::shared_ptr<ConnectionLayer> layer_;
  std::optional<char> peeked_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_GRPC_LAYER_STREAM_H_
